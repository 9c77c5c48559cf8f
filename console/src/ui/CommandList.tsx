import SpaceBetween from '@cloudscape-design/components/space-between';
import { Code } from './Code';

/** Shows the commands for what the console cannot do, each below its purpose. */
export function CommandList({ commands }: { commands: Record<string, string> }) {
  return (
    <SpaceBetween size="s">
      {Object.entries(commands).map(([purpose, command]) => (
        <div key={purpose}>
          {purpose}:
          <Code text={command} label={purpose} />
        </div>
      ))}
    </SpaceBetween>
  );
}
