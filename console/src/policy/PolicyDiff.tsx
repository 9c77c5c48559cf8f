import Box from '@cloudscape-design/components/box';
import Checkbox from '@cloudscape-design/components/checkbox';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useMemo, useState } from 'react';

import { collapse, diffPolicies, type DiffLine } from './diff';
import './policy.css';
import { counted } from './words';

const marks = { added: ['+', 'Added'], removed: ['−', 'Removed'], same: [], gap: [] };

function Line({ line: { kind, text, number } }: { line: DiffLine }) {
  const [sign, meaning] = marks[kind];
  return (
    <li className={`policy-diff-${kind}`}>
      <span aria-hidden="true">{number}</span>
      {sign ? (
        <span role="img" aria-label={meaning}>
          {sign}
        </span>
      ) : (
        <span />
      )}
      <span>{text}</span>
    </li>
  );
}

export function PolicyDiff({ before, after, label }: { before: string; after: string; label: string }) {
  const [whole, setWhole] = useState(false);
  const lines = useMemo(() => diffPolicies(before, after), [before, after]);
  const count = (wanted: DiffLine['kind']) => lines.filter(({ kind }) => kind === wanted).length;
  return (
    <SpaceBetween size="xs">
      <div className="policy-diff-summary">
        <Box color="text-body-secondary">
          {counted(count('added'), 'line')} added, {count('removed')} removed
        </Box>
        <Checkbox checked={whole} onChange={({ detail }) => setWhole(detail.checked)}>
          Show the whole policy
        </Checkbox>
      </div>
      <ul className="policy-diff" aria-label={label}>
        {(whole ? lines : collapse(lines)).map((line, index) => (
          <Line key={index} line={line} />
        ))}
      </ul>
    </SpaceBetween>
  );
}
