import { Lines } from '../policy/Lines';
import { useSession } from '../session/context';
import { isPermitted } from '../session/permitted';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad } from '../ui/useLoad';
import { listAll, type Entity } from './api';
import { LoadedCell } from './columns';
import { teamName } from './layout';
import { handedOver, isDeleted, runPolicyArn, type Runner } from './runBy';

/** Names the team that runs an application. */
export function RunBy({ team, roleId }: Runner) {
  const { client, identity } = useSession();
  const deleted = useLoad(
    (signal) => isDeleted(client, identity.account, { team, roleId }, signal),
    [client, identity.account, team, roleId],
  );
  const text = deleted.data
    ? `No team, since ${team} was deleted`
    : `team ${team}, whose members can create its access keys`;
  return <LoadedCell state={deleted}>{text}</LoadedCell>;
}

/** Names the applications that a team runs. */
export function Runs({ role: { id, name, arn } }: { role: Entity }) {
  const { client, identity } = useSession();
  const apps = useLoad(
    async (signal) => {
      const check = { action: 'iam:ListAttachedRolePolicies', resource: arn };
      if (!(await isPermitted(client, check, signal))) return undefined;
      const policies = await listAll(
        client,
        'ListAttachedRolePolicies',
        'AttachedPolicies',
        { RoleName: name },
        signal,
      );
      const runPolicy = runPolicyArn(teamName(name), identity.account);
      if (!policies.some((policy) => policy.text('PolicyArn') === runPolicy)) return [];
      return (await handedOver(client, identity.account, signal))?.filter(({ roleId }) => roleId === id);
    },
    [client, identity.account, id, name, arn],
  );
  const links = apps.data?.map((app) => <ResourceLink key={app.arn} arn={app.arn} text={app.name} />);
  return <LoadedCell state={apps}>{links && <Lines items={links} />}</LoadedCell>;
}
