import Box from '@cloudscape-design/components/box';
import Link from '@cloudscape-design/components/link';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { useEffect, useLayoutEffect, useRef, useState } from 'react';
import { ErrorAlert } from '../ui/ErrorAlert';
import { Loaded } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import type { Editor } from './codemirror';

import { positionOf, type Problem } from './document';
import './policy.css';
import type { PolicyCheck } from './usePolicyCheck';

interface Props {
  label: string;
  value: string;
  onChange: (value: string) => void;
  check: PolicyCheck;
}

function ProblemItem({ problem, text, editor }: { problem: Problem; text: string; editor?: Editor }) {
  const { severity, message, from, to } = problem;
  const { line, column } = positionOf(text, from ?? 0);
  return (
    <li className="wrap">
      <StatusIndicator type={severity}>{severity === 'error' ? 'Error' : 'Warning'}</StatusIndicator>{' '}
      {from !== undefined && (
        <>
          <Link variant="primary" onFollow={() => editor?.select(from, to ?? from)}>
            Line {line}, column {column}
          </Link>
          {': '}
        </>
      )}
      {message}
    </li>
  );
}

/** Repeats the editor's marks as text, which screen readers announce. */
function Problems({
  check: { problems, error, retry },
  text,
  editor,
}: {
  check: PolicyCheck;
  text: string;
  editor?: Editor;
}) {
  if (error) return <ErrorAlert error={error} header="The policy could not be checked" onRetry={retry} />;
  if (!problems) {
    return (
      <div aria-hidden="true" data-loading>
        <StatusIndicator type="pending">Checking</StatusIndicator>
      </div>
    );
  }
  if (problems.length === 0) return <StatusIndicator>The policy is valid</StatusIndicator>;
  return (
    <ul className="policy-list">
      {problems.map((problem, index) => (
        <ProblemItem key={index} problem={problem} text={text} editor={editor} />
      ))}
    </ul>
  );
}

/** An editor for a policy's JSON that marks problems where they are. Its library is loaded on demand. */
export function PolicyField({ label, value, onChange, check }: Props) {
  const library = useLoad(() => import('./codemirror'), []);
  const host = useRef<HTMLDivElement>(null);
  const latest = useRef({ value, onChange });
  const [editor, setEditor] = useState<Editor>();

  useLayoutEffect(() => {
    latest.current = { value, onChange };
    editor?.setText(value);
  }, [editor, value, onChange]);
  useEffect(() => editor?.setProblems(check.problems ?? []), [editor, check.problems]);
  useEffect(() => {
    if (!library.data || !host.current) return;
    const changed = (text: string) => {
      if (text !== latest.current.value) latest.current.onChange(text);
    };
    const created = library.data.createEditor(host.current, label, latest.current.value, changed);
    setEditor(created);
    return created.destroy;
  }, [library.data, label]);

  return (
    <SpaceBetween size="xs">
      <Loaded state={library} what="the editor">
        {() => <div ref={host} />}
      </Loaded>
      <div role="status" aria-label="Problems">
        <Problems check={check} text={value} editor={editor} />
      </div>
      <Box variant="small">In the editor, F8 goes to the next problem, and Tab leaves it.</Box>
    </SpaceBetween>
  );
}
