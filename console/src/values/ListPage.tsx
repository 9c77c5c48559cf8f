import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { Commands } from '../keys/Commands';
import { useSession } from '../session/context';
import { useIsDeveloper } from '../session/useIsDeveloper';
import { useMayOnNew } from '../session/useMay';
import { href, useQuery } from '../shell/router';
import { Choice } from '../ui/Choice';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { formatCount } from '../ui/format';
import { Loading } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import type { ListCall } from './api';
import { foldersOf, groupByFolder } from './folders';
import { FolderTable } from './FolderTable';
import { useFilterChange, type PagedTableProps } from './PagedTable';
import { useCatalog, type Named } from './useCatalog';

interface Props<Item> extends PagedTableProps<Item> {
  /** The list starts again when this is another object. */
  call: ListCall;
  /** The folder that the call lists, with its final slash, or empty. */
  folder: string;
  /** The action that reads a value. */
  read: string;
  create: { action: string; href: string };
  /** Says what a search without a match has left out. */
  searchLimits: string;
  /** Is set if the call cannot express the search. */
  unsearchable?: boolean;
}

const scopes = { readable: 'Those I can read', all: 'All' };

function Parts({ part, more }: { part: number; more: boolean }) {
  const [, setQuery] = useQuery();
  const go = (to: number) => setQuery({ part: String(to), page: undefined });
  const buttons = (
    <SpaceBetween direction="horizontal" size="xs">
      {part > 1 && <Button onClick={() => go(part - 1)}>Previous part</Button>}
      {more && <Button onClick={() => go(part + 1)}>Next part</Button>}
    </SpaceBetween>
  );
  return (
    <Alert action={buttons}>
      This is part {part} of a long list, and the counts cover only this part. A search or a folder covers all parts.
    </Alert>
  );
}

function Actions({ noun, create, reload }: Pick<Props<Named>, 'noun' | 'create'> & { reload: () => void }) {
  const creates = useMayOnNew([create.action])(create.action);
  return (
    <SpaceBetween direction="horizontal" size="xs">
      <RefreshButton onClick={reload} />
      {creates && (
        <Button variant="primary" href={create.href}>
          Create {noun}
        </Button>
      )}
    </SpaceBetween>
  );
}

function NoRows<Item>({ noun, filters, searchLimits, unsearchable, readable }: Props<Item> & { readable: boolean }) {
  const { region } = useSession();
  const [query] = useQuery();
  if (unsearchable) {
    return (
      <Empty title="The API cannot search for this term">
        It accepts only the letters A to Z, digits and some punctuation. Search for another word, or for the part before
        the first other character.
      </Empty>
    );
  }
  if (!readable && !filters.some((name) => query.has(name)))
    return <Empty title={`No ${noun}s in ${region}`}>You can choose another Region at the top of the page.</Empty>;
  return (
    <Empty title="No matches" action={<Button href={href(`/${noun}s`, { access: 'all' })}>Clear filters</Button>}>
      No {noun} {readable && 'that you can read'} in {region} matches. {query.has('search') && searchLimits}
    </Empty>
  );
}

function List<Item extends Named>({ scope, ...props }: Props<Item> & { scope: string }) {
  const { title, noun, call, folder } = props;
  const [query] = useQuery();
  const change = useFilterChange();
  const readable = scope === 'readable';
  const wanted = Math.max(Number.parseInt(query.get('part') ?? '', 10) || 1, 1);
  const { data, error, loading, reload } = useCatalog<Item>(call, readable ? props.read : undefined, wanted);
  const items = error || props.unsearchable ? [] : (data?.items ?? []);
  const more = Boolean(data?.nextMarker);
  const partial = more || (data?.number ?? 1) > 1;
  const folderHref = (path: string) =>
    href(`/${noun}s`, { ...Object.fromEntries(query), path, page: undefined, part: undefined });
  const above = ['', ...foldersOf(folder)].slice(0, -1);
  return (
    <Page
      title={folder || title}
      parents={above.map((prefix) => ({ text: prefix.split('/').at(-2) ?? title, href: folderHref(prefix) }))}
      counter={
        data && !error && !props.unsearchable ? `(${formatCount(items.length)}${partial ? '+' : ''})` : undefined
      }
      actions={<Actions noun={noun} create={props.create} reload={reload} />}
    >
      {data && partial && !props.unsearchable && <Parts key="parts" part={data.number} more={more} />}
      <FolderTable
        key="table"
        title={title}
        noun={noun}
        columns={props.columns}
        rows={query.has('search') ? items : groupByFolder(items, folder)}
        folderHref={folderHref}
        loading={loading}
        empty={
          error ? (
            <ErrorAlert error={error} what={`the ${noun}s`} onRetry={reload} />
          ) : (
            <NoRows {...props} readable={readable} />
          )
        }
        header={
          <div className="filters" role="search" aria-label={title}>
            {props.children}
            <Choice label="Access" options={scopes} value={scope} onChange={(value) => change('access', value)} />
          </div>
        }
      />
      {!props.unsearchable && <Commands key="commands" calls={[call]} />}
    </Page>
  );
}

/** A list with folders, which the server searches. A developer first sees only what they can read. */
export function ListPage<Item extends Named>(props: Props<Item>) {
  const [query] = useQuery();
  const developer = useIsDeveloper();
  if (developer === undefined) return <Loading what="your permissions" />;
  return <List {...props} scope={query.get('access') ?? (developer ? 'readable' : 'all')} />;
}
