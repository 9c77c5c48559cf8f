import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';

/** Reads a route again and again. The data is null if the route is not wanted. */
export function usePolled<Data>(path: string, wanted: boolean, refreshMs: number) {
  const { client } = useSession();
  return useLoad(
    async (signal) => (wanted ? client.admin<Data>('GET', path, {}, { signal }) : null),
    [client, path, wanted],
    { refreshMs },
  );
}
