import Box from '@cloudscape-design/components/box';
import { useSession } from '../session/context';
import { awsCli, fileOption } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import type { Call } from './api';
import { kmsdCommand } from './kmsdCommand';

function needsRecentCli({ operation, input }: Call): boolean {
  return (
    operation === 'RotateKeyOnDemand' || ('RotationPeriodInDays' in input && input.RotationPeriodInDays !== undefined)
  );
}

function remarkOn({ operation, input }: Call): string | undefined {
  if (operation === 'PutKeyPolicy') return 'policy.json must hold the new policy.';
  const onlyCreates = operation === 'CreateSecret' || (operation === 'PutParameter' && !('Overwrite' in input));
  return onlyCreates ? 'Unlike this form, it replaces the value if the name exists.' : undefined;
}

function commandOf({ service = 'kms', operation, input, confidential }: Call, region: string): string {
  if (!confidential) return awsCli(service, operation, input, region);
  // The AWS CLI generates a new request token each time.
  const rest = { ...input, [confidential]: undefined, ClientRequestToken: undefined };
  return `${awsCli(service, operation, rest, region)} ${fileOption(confidential, 'value.txt')}`;
}

/** Shows calls as AWS CLI commands, one on each line, and as kmsd's if it has them. */
export function Commands({ calls, expanded }: { calls: Call[]; expanded?: boolean }) {
  const { region } = useSession();
  if (calls.length === 0) return null;
  const lines = calls.map((call) => commandOf(call, region));
  const own = calls.map((call) => kmsdCommand(call, region));
  const hasOwn = own.every(Boolean);
  return (
    <div>
      {hasOwn && <CliCommand command={own.join('\n')} expanded={expanded} remark={calls.map(remarkOn).find(Boolean)} />}
      <CliCommand command={lines.join('\n')} expanded={expanded && !hasOwn} />
      {calls.some(({ confidential }) => confidential) && (
        <Box variant="small">value.txt must hold the whole value, as the form shows it under Text.</Box>
      )}
      {calls.some(needsRecentCli) && <Box variant="small">Older AWS CLIs, such as 2.9, cannot run this command.</Box>}
    </div>
  );
}
