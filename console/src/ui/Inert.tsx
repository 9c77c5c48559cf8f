import { useLayoutEffect, useRef, type ReactNode } from 'react';

/** Blocks edits while a form is submitted, because they would be lost. A field that had the focus gets it back. */
export function Inert({ active, children }: { active: boolean; children: ReactNode }) {
  const focused = useRef<Element>(null);
  useLayoutEffect(() => {
    if (active) focused.current = document.activeElement;
    else if (document.activeElement === document.body && focused.current instanceof HTMLElement)
      focused.current.focus({ preventScroll: true });
  }, [active]);
  return <div inert={active}>{children}</div>;
}
