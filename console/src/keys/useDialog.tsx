import { useState, type ReactNode } from 'react';
import type { DialogProps } from './ActionDialog';
import type { KeyProps } from './useKey';

type Render = (props: DialogProps) => ReactNode;

/** Returns the open dialog, and a function that opens one. The key is reloaded when the dialog closes. */
export function useDialog({ subject, reload }: KeyProps): [ReactNode, (dialog: Render) => void] {
  const [open, setOpen] = useState<{ Dialog: Render }>();
  const onClose = () => {
    setOpen(undefined);
    reload();
  };
  return [open && <open.Dialog subject={subject} onClose={onClose} />, (Dialog) => setOpen({ Dialog })];
}
