import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import { Lines } from '../policy/Lines';
import { ResourceName } from './ResourceName';

/** Shows the lists that are not empty, each below its label. */
export function LabeledLists({ lists }: { lists: Record<string, string[]> }) {
  const filled = Object.entries(lists).filter(([, lines]) => lines.length > 0);
  const items = filled.map(([label, lines]) => ({
    label,
    value: (
      <Lines
        items={lines.map((line) => (
          <ResourceName key={line} text={line} />
        ))}
      />
    ),
  }));
  return <KeyValuePairs items={items} />;
}
