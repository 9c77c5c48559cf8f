import Alert from '@cloudscape-design/components/alert';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { toError } from '../api/errors';
import type { GivenRight } from '../api/admin.gen';
import { describeCall } from '../parameters/api';
import { explain } from '../policy/access';
import { Lines } from '../policy/Lines';
import { listCall } from '../secrets/api';
import { useSession, type Session } from '../session/context';
import { Loaded } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { fillPage, type ListCall } from '../values/api';
import type { Plan } from './plan';

const maxValues = 25;

function parametersAt(arn: string): ListCall {
  const Values = [arn.slice(arn.indexOf('/')).replace('/*', '')];
  return describeCall([
    arn.endsWith('/*') ? { Key: 'Path', Option: 'Recursive', Values } : { Key: 'Name', Option: 'Equals', Values },
  ]);
}

/** Returns a warning for each resource that another policy refuses, or that could not be checked. */
async function findRefusals({ client, identity }: Session, { arn: principal, rights }: Plan, signal: AbortSignal) {
  if (!rights) return [];
  const warnings: string[] = [];
  const ask = async (resource: string, actions: string[]) => {
    for (const action of actions) {
      const { allowed, key } = await explain(client, { principal, action, resource }, signal);
      if (allowed && key?.allowed !== false) continue;
      warnings.push(`A key policy or a Deny still refuses ${action} on ${resource}.`);
      return;
    }
  };
  const askListed = async (arn: string, call: ListCall, action: string) => {
    const { items, nextMarker } = await fillPage<{ ARN: string }>(client, call, undefined, signal, maxValues);
    if (nextMarker) warnings.push(`Only the first ${maxValues} values of ${arn} were checked.`);
    if (items.length === 0) warnings.push(`Nothing is stored at ${arn} yet.`);
    for (const { ARN } of items) await ask(ARN, [action]);
  };
  const askSecret = (arn: string) => {
    const prefix = /:secret:(.*)\*$/.exec(arn)?.[1];
    const action = 'secretsmanager:GetSecretValue';
    return prefix ? askListed(arn, listCall({ prefix }), action) : ask(arn.replace(/-\?{6}$/, ''), [action]);
  };
  const check = async ({ kind, description, arn, actions }: GivenRight) => {
    const [, , service, , account] = arn.split(':');
    if (account !== identity.account) warnings.push(`The owner of ${arn} must allow the access too.`);
    else if (actions) await ask(arn, actions);
    else if (service === 'secretsmanager') await askSecret(arn);
    else if (service === 'ssm') await askListed(arn, parametersAt(arn), 'ssm:GetParameter');
    else if (kind === 'key') warnings.push(`The key policies below ${arn} were not checked.`);
    else warnings.push(`“${description} ${arn}” was not checked.`);
  };
  for (const right of rights)
    await check(right).catch((error: unknown) =>
      warnings.push(`${right.arn} was not checked: ${toError(error).message}`),
    );
  return warnings;
}

/** Shows whether other policies refuse what a new application or team was given. */
export function Refusals({ plan }: { plan: Plan }) {
  const session = useSession();
  const refusals = useLoad((signal) => findRefusals(session, plan, signal), [session, plan]);
  return (
    <Loaded state={refusals} what="whether other policies refuse it">
      {(warnings) =>
        warnings.length > 0 ? (
          <Alert type="warning" header="Not all of its access could be confirmed">
            <Lines items={warnings} />
          </Alert>
        ) : (
          <StatusIndicator>No other policy refuses these keys and current values</StatusIndicator>
        )
      }
    </Loaded>
  );
}
