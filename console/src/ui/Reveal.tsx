import { useEffect, useRef, type ReactNode } from 'react';

const textFields = 'input:read-write, textarea, [contenteditable="true"]';
const typingPauseMs = 1000;

/** Prefers the middle of the window, which no sticky header, footer or notification covers. */
function scrollToElement(element: HTMLElement): void {
  element.scrollIntoView({ block: element.offsetHeight > innerHeight / 2 ? 'start' : 'center' });
}

/** Calls `act` once nothing has been typed for a moment. It returns a function that cancels the call. */
function afterTyping(act: () => void): () => void {
  let timer: number | undefined;
  const cancel = () => {
    clearTimeout(timer);
    document.removeEventListener('input', wait);
  };
  const wait = () => {
    clearTimeout(timer);
    timer = window.setTimeout(() => {
      cancel();
      act();
    }, typingPauseMs);
  };
  document.addEventListener('input', wait);
  wait();
  return cancel;
}

interface Props {
  /** Identifies the failed attempt, as its error does. Nothing happens while it is absent or stays the same. */
  cause?: object;
  /** Selects the descendant to reveal instead of all children. */
  selector?: string;
  children: ReactNode;
}

/**
 * Scrolls to the reason why a click or Enter failed, and focuses it. In a long form it may be far from the button.
 * A user who is in a text field keeps the focus, and the scrolling waits for a pause in the typing.
 */
export function Reveal({ cause, selector, children }: Props) {
  const frame = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const target = selector ? frame.current?.querySelector<HTMLElement>(selector) : frame.current;
    if (!cause || !target) return undefined;
    if (document.activeElement?.matches(textFields)) return afterTyping(() => scrollToElement(target));
    target.focus({ preventScroll: true });
    scrollToElement(target);
    return undefined;
  }, [cause, selector]);
  return (
    <div ref={frame} className="reveal" tabIndex={-1}>
      {children}
    </div>
  );
}
