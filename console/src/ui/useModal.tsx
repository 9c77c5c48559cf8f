import { useState, type ReactNode } from 'react';

type Render = (onClose: () => void) => ReactNode;

/** Returns the open dialog, and a function that opens one. The dialog keeps the props that it was opened with. */
export function useModal(onClosed?: () => void): [ReactNode, (render: Render) => void] {
  const [open, setOpen] = useState<{ render: Render }>();
  const onClose = () => {
    setOpen(undefined);
    onClosed?.();
  };
  return [open?.render(onClose), (render) => setOpen({ render })];
}
