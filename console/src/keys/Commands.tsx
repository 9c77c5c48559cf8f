import { useSession } from '../session/context';
import { awsCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import type { Call } from './api';

/** Shows calls as AWS CLI commands, one on each line. */
export function Commands({ calls, expanded }: { calls: Call[]; expanded?: boolean }) {
  const { region } = useSession();
  const lines = calls.map(({ operation, input }) => awsCli('kms', operation, input, region));
  return lines.length > 0 && <CliCommand command={lines.join('\n')} expanded={expanded} />;
}
