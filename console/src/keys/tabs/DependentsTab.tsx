import Alert from '@cloudscape-design/components/alert';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useSession } from '../../session/context';
import { kmsdCli } from '../../ui/cli';
import { CliCommand } from '../../ui/CliCommand';
import { DependentTable, NotListed, uncheckedDependents, workloadGaps } from '../DependentTable';
import { NotChecked } from '../NotChecked';
import { useImpact } from '../useImpact';
import type { KeyProps } from '../useKey';

export function DependentsTab({ subject }: KeyProps) {
  const { region } = useSession();
  const impact = useImpact(subject);
  const caveats = workloadGaps(impact);
  const command = kmsdCli(['key', 'show', subject.metadata.KeyId], { region });
  return (
    <Container header={<Header>What depends on it</Header>} footer={<CliCommand command={command} />}>
      <SpaceBetween size="s">
        <DependentTable impact={impact} />
        {caveats.length > 0 && <Alert type="warning">{caveats.join(' ')}</Alert>}
        <NotChecked unchecked={uncheckedDependents(impact)} />
        <NotListed impact={impact} />
      </SpaceBetween>
    </Container>
  );
}
