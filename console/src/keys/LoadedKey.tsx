import Button from '@cloudscape-design/components/button';
import type { ReactNode } from 'react';
import { hasCode } from '../api/errors';
import { useSession } from '../session/context';
import { Empty } from '../ui/Empty';
import { Loaded } from '../ui/Loaded';
import type { Load } from '../ui/useLoad';
import { keysCrumb } from './links';
import type { Key } from './useKey';

/** Shows a key once it is loaded, or says that it does not exist. */
export function LoadedKey({ state, children }: { state: Load<Key>; children: (key: Key) => ReactNode }) {
  const { region } = useSession();
  if (hasCode(state.error, 'NotFoundException')) {
    return (
      <Empty title="Key not found" action={<Button href={keysCrumb().href}>Show all keys</Button>}>
        There is no such key in {region}. It may be in another Region, or it may have been deleted.
      </Empty>
    );
  }
  return (
    <Loaded state={state} what="the key">
      {children}
    </Loaded>
  );
}
