import type { FlashbarProps } from '@cloudscape-design/components/flashbar';
import { createContext, useCallback, useContext, useEffect, useRef, useState, type ReactNode } from 'react';

export type Notify = (type: 'success' | 'info' | 'warning' | 'error', content: ReactNode) => void;

interface Notification {
  id: string;
  type: Parameters<Notify>[0];
  content: ReactNode;
  /** The number of navigations before it appeared. */
  visit: number;
}

const shown = 3;

export const NotifyContext = createContext<Notify>(() => {
  throw new Error('notifications need the layout');
});

export function useNotify(): Notify {
  return useContext(NotifyContext);
}

/** Keeps the layout's notifications. Each survives one navigation, because actions often end with one. */
export function useNotifications(path: string): [FlashbarProps.MessageDefinition[], Notify] {
  const [all, setAll] = useState<Notification[]>([]);
  const visits = useRef(0);

  useEffect(() => {
    const previous = visits.current++;
    setAll((list) => list.filter(({ visit }) => visit >= previous));
  }, [path]);

  const notify = useCallback<Notify>((type, content) => {
    const added = { id: crypto.randomUUID(), type, content, visit: visits.current };
    // An earlier success may no longer be true, such as that of disabling a key that is now enabled.
    setAll((list) => [added, ...list.filter((other) => other.type !== 'success')].slice(0, shown));
  }, []);

  const items = all.map<FlashbarProps.MessageDefinition>(({ id, type, content }) => ({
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
