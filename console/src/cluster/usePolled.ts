import type { Operation } from '../api/client';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';

/** Calls a read again and again. The data is null if it is not wanted. */
export function usePolled<Data>(operation: Operation<object, Data>, wanted: boolean, refreshMs: number) {
  const { client } = useSession();
  return useLoad(
    async (signal) => (wanted ? client.admin(operation, {}, { signal }) : null),
    [client, operation, wanted],
    { refreshMs },
  );
}
