import type { InputProps } from '@cloudscape-design/components/input';
import { useEffect, useRef, useState } from 'react';
import { useSession } from '../session/context';
import { isPermitted } from '../session/permitted';
import { outsidePrefix, useOwnsPrefix } from '../session/useOwnsPrefix';

/** Checks that the user may create a secret or parameter with a name, and holds the hint for the name's field. */
export function useNameCheck(action: string, name: string) {
  const { client } = useSession();
  const ownsPrefix = useOwnsPrefix();
  const inputRef = useRef<InputProps.Ref>(null);
  const [refused, setRefused] = useState<{ name: string }>();
  // The field is inert until the attempt has ended.
  useEffect(() => {
    if (refused) inputRef.current?.focus();
  }, [refused]);

  /** If the question fails, the name passes, so that the form shows the original error. */
  async function passes(): Promise<boolean> {
    const permitted = await isPermitted(client, { action, resource: name }).catch(() => true);
    setRefused(permitted ? undefined : { name });
    return permitted;
  }
  const hint = ownsPrefix ? outsidePrefix : `You lack ${action} for this name.`;
  return { passes, inputRef, hint: refused?.name === name ? hint : undefined };
}
