import type { ReactNode } from 'react';
import './policy.css';

/** Shows one value on each line, or a dash if there is none. */
export function Lines({ items }: { items: ReactNode[] }) {
  if (items.length === 0) return <>–</>;
  return (
    <ul className="policy-list wrap">
      {items.map((item, index) => (
        <li key={index}>{item}</li>
      ))}
    </ul>
  );
}
