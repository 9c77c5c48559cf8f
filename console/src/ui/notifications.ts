import type { FlashbarProps } from '@cloudscape-design/components/flashbar';
import { createContext, useCallback, useContext, useState, type ReactNode } from 'react';
import { currentVisit, useVisit } from '../shell/router';

/** A lasting notification is about the session, and is shown on every page until it is dismissed. */
export type Notify = (
  type: 'success' | 'info' | 'warning' | 'error',
  content: ReactNode,
  options?: { lasting: boolean },
) => void;

interface Notification {
  id: string;
  type: Parameters<Notify>[0];
  content: ReactNode;
  /** Is absent if it is lasting. */
  visit?: number;
}

const shown = 3;

export const NotifyContext = createContext<Notify>(() => {
  throw new Error('notifications need the layout');
});

export function useNotify(): Notify {
  return useContext(NotifyContext);
}

function belongsTo(now: number, { visit = now }: Notification): boolean {
  return visit === now;
}

/** Keeps the layout's notifications. Each stays with the page on which it appeared, or to which its action led. */
export function useNotifications(): [FlashbarProps.MessageDefinition[], Notify] {
  const [all, setAll] = useState<Notification[]>([]);
  const now = useVisit();

  const notify = useCallback<Notify>((type, content, options) => {
    const added = { id: crypto.randomUUID(), type, content, visit: options?.lasting ? undefined : currentVisit() };
    // An earlier success may no longer be true, such as that of disabling a key that is now enabled.
    const stays = (other: Notification) => other.type !== 'success' && belongsTo(currentVisit(), other);
    setAll((list) => [added, ...list.filter(stays)].slice(0, shown));
  }, []);

  const items = all
    .filter((each) => belongsTo(now, each))
    .map<FlashbarProps.MessageDefinition>(({ id, type, content }) => ({
      id,
      type,
      content,
      ariaRole: type === 'error' ? 'alert' : 'status',
      dismissible: true,
      dismissLabel: 'Dismiss',
      onDismiss: () => setAll((list) => list.filter((other) => other.id !== id)),
    }));
  return [items, notify];
}
