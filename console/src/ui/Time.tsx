import { formatRelative, formatTime, toDate, type TimeValue } from './format';

/** Shows a time in the browser's time zone, or a dash if there is none. */
export function Time({ value, relative = false }: { value?: TimeValue; relative?: boolean }) {
  if (value === undefined || value === '') return <>–</>;
  const exact = toDate(value).toISOString();
  return (
    <time dateTime={exact} title={relative ? formatTime(value) : exact}>
      {relative ? formatRelative(value) : formatTime(value)}
    </time>
  );
}
