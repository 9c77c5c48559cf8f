import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { describeCall, parameterHref } from '../parameters/api';
import { listCall, secretHref } from '../secrets/api';
import { useSession } from '../session/context';
import { useMayOnNew, type May } from '../session/useMay';
import { href } from '../shell/router';
import { Empty } from '../ui/Empty';
import { formatCount } from '../ui/format';
import { Loaded } from '../ui/Loaded';
import { Table } from '../ui/Table';
import { Time } from '../ui/Time';
import { useLongList } from '../ui/useLongList';
import { NameCell } from '../values/cells';
import { useCatalog, type Named } from '../values/useCatalog';

interface Item extends Named {
  Description?: string;
  LastChangedDate?: number;
  LastModifiedDate?: number;
}

const kinds = [
  { noun: 'secrets', call: listCall(), read: 'secretsmanager:GetSecretValue', hrefOf: secretHref },
  { noun: 'parameters', call: describeCall([]), read: 'ssm:GetParameter', hrefOf: parameterHref },
];

function OwnTable({ noun, call, read, hrefOf }: (typeof kinds)[number]) {
  const { region } = useSession();
  const catalog = useCatalog<Item>(call, read);
  const list = useLongList(catalog.data?.items ?? [], { noun, pageSize: 10, textOf: ({ Name }) => Name });
  // Whoever reads secrets is also allowed GetParameter, for references to them.
  if (noun === 'parameters' && catalog.data?.items.length === 0 && !catalog.data.nextMarker) return null;
  return (
    <Loaded state={catalog} what={`your ${noun}`}>
      {({ items, nextMarker }) => (
        <Table
          empty={
            <Empty title={`No ${noun} that you can read were found in ${region}`}>
              Create one, or choose another Region.
            </Empty>
          }
          {...list}
          ariaLabels={{ tableLabel: `Your ${noun}` }}
          header={
            <Header
              counter={`(${formatCount(items.length)}${nextMarker ? '+' : ''})`}
              description={nextMarker && `The account has too many ${noun} to check all. Browse them for the rest.`}
              actions={<Button href={href(`/${noun}`)}>Browse {noun}</Button>}
            >
              Your {noun}
            </Header>
          }
          columnDefinitions={[
            {
              header: 'Name',
              isRowHeader: true,
              width: '70%',
              cell: ({ Name, Description }) => <NameCell name={Name} href={hrefOf(Name)} description={Description} />,
            },
            {
              header: 'Last change',
              cell: (item) => <Time value={item.LastChangedDate ?? item.LastModifiedDate} relative />,
            },
          ]}
        />
      )}
    </Loaded>
  );
}

/** Lists the secrets and parameters that the user can read, without reading any. */
export function OwnValues({ may }: { may: May }) {
  const mayRead = useMayOnNew(kinds.map(({ read }) => read));
  const listed = kinds.filter(({ call, read }) => may(`${call.service}:${call.operation}`) && mayRead(read));
  if (listed.length === 0) return null;
  return (
    <SpaceBetween size="l">
      {listed.map((kind) => (
        <OwnTable key={kind.noun} {...kind} />
      ))}
    </SpaceBetween>
  );
}
