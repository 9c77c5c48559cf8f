import Box from '@cloudscape-design/components/box';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import { Code } from './Code';

/** Shows the command that does the same as an action of the console. */
export function CliCommand({
  command,
  expanded = false,
  remark,
}: {
  command: string;
  expanded?: boolean;
  remark?: string;
}) {
  const label = command.startsWith('kmsd ') ? 'kmsd command' : 'AWS CLI command';
  return (
    <ExpandableSection headerText={label} defaultExpanded={expanded}>
      <Code text={command} label={label} />
      {remark && <Box variant="small">{remark}</Box>}
    </ExpandableSection>
  );
}
