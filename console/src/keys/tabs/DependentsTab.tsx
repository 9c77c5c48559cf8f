import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import { useSession } from '../../session/context';
import { kmsdCli } from '../../ui/cli';
import { CliCommand } from '../../ui/CliCommand';
import { DependentTable, useImpact } from '../DependentTable';
import type { KeyProps } from '../useKey';

export function DependentsTab({ subject }: KeyProps) {
  const { region } = useSession();
  const command = kmsdCli(['key', 'show', subject.metadata.KeyId], { region });
  return (
    <Container header={<Header>What depends on it</Header>} footer={<CliCommand command={command} />}>
      <DependentTable impact={useImpact(subject)} />
    </Container>
  );
}
