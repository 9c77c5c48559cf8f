import type { FlashbarProps } from '@cloudscape-design/components/flashbar';
import { createContext, useCallback, useState } from 'react';
import { formatTime } from './format';

/** Reports that the page shows data from a time, in milliseconds. It returns the function that withdraws the report. */
type Mark = (time: number) => () => void;

export const OutdatedContext = createContext<Mark | undefined>(undefined);

/** Returns a warning while any part of the page could not be refreshed. It cannot be dismissed. */
export function useOutdated(): [FlashbarProps.MessageDefinition[], Mark] {
  const [marks, setMarks] = useState<{ time: number }[]>([]);
  const mark = useCallback<Mark>((time) => {
    const added = { time };
    setMarks((others) => [...others, added]);
    return () => setMarks((all) => all.filter((other) => other !== added));
  }, []);
  if (marks.length === 0) return [[], mark];
  const oldest = new Date(Math.min(...marks.map(({ time }) => time)));
  const content = `This page is out of date. It shows data from ${formatTime(oldest)}, and no refresh has succeeded since.`;
  return [[{ id: 'outdated', type: 'warning', ariaRole: 'status', content }], mark];
}
