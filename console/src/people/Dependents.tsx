import Alert from '@cloudscape-design/components/alert';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { NotChecked } from '../keys/NotChecked';
import { failed, forbidden } from '../keys/unchecked';
import { Lines } from '../policy/Lines';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { visible } from '../ui/format';
import { Loading } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad } from '../ui/useLoad';
import { Caveats } from './matches';
import { readDependents } from './report';

const reportAction = 'cloudtrail:LookupEvents';

const checks = {
  team: 'keys that the team owns or alone administers, and rotations that act with its rights',
  person: 'keys that only this person administers, and rotations that act with their rights',
};

/** Warns of what depends on a unique ID. It does not hold up the removal, which may be urgent. */
export function Dependents({ id, noun }: { id: string; noun: keyof typeof checks }) {
  const { client } = useSession();
  const may = useMay([reportAction]);
  const allowed = may(reportAction);
  const { data, error, loading } = useLoad(
    async (signal) => (allowed ? readDependents(client, id, signal) : undefined),
    [client, id, allowed],
  );
  if (may.loading || loading) return <Loading what={`what depends on the ${noun}`} />;
  if (!data) return <NotChecked unchecked={[error ? failed(checks[noun], error) : forbidden(checks[noun])]} />;
  const lines = data.dependents.map(({ arn, alias, effect }) => (
    <>
      <ResourceLink arn={arn} text={alias} />: {visible(effect)}
    </>
  ));
  return (
    <SpaceBetween size="m">
      {lines.length > 0 && (
        <Alert type="warning" header={`These depend on the ${noun}`}>
          <Lines items={lines} />
        </Alert>
      )}
      <Caveats header="Not checked" items={data.notChecked} />
    </SpaceBetween>
  );
}
