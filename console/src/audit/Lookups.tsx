import Checkbox from '@cloudscape-design/components/checkbox';
import { useQuery } from '../shell/router';

/** Reports whether to ask the server to hide lookups. A search that names an event or a caller keeps them. */
export function hidesLookups(query: URLSearchParams, names: (string | undefined)[]): boolean {
  return !query.has('lookups') && !names.some(Boolean);
}

export interface Hidden {
  hideLookups: boolean;
  hideOwnReads?: boolean;
}

interface Props extends Hidden {
  /** What the user has typed into other fields, which is applied too. */
  pending: Record<string, string | undefined>;
}

/** Says which lookups a search hides, and lets the reader include them. */
export function Lookups({ hideLookups, hideOwnReads, pending }: Props) {
  const [query, setQuery] = useQuery();
  const included = query.has('lookups');
  if (!included && !hideLookups && !hideOwnReads) return null;
  const hidden = hideLookups ? 'Successful lookups, such as DescribeKey,' : "This session's own successful lookups";
  return (
    <Checkbox
      checked={included}
      description={!included && `${hidden} are hidden here and in exports.`}
      onChange={({ detail }) => setQuery({ ...pending, lookups: detail.checked ? 'shown' : undefined })}
    >
      Include lookups
    </Checkbox>
  );
}
