import { GetStatus, GetTraffic, ListMembers } from '../api/admin.gen';
import { useMay } from '../session/useMay';
import { kmsdCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import { Loaded, Loading } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import { MemberTable } from './MemberTable';
import { NoAnswer } from './NoAnswer';
import { Overview } from './Overview';
import { asMember, describeSites, warningsOf } from './status';
import { TrafficCharts } from './TrafficCharts';
import { Warnings } from './Warnings';
import { usePolled } from './usePolled';

const actions = ['kmsd:ListMembers', 'kmsd:GetTraffic'];

export default function ClusterPage() {
  const may = useMay(actions);
  const status = usePolled(GetStatus, true, 15_000);
  const members = usePolled(ListMembers, may('kmsd:ListMembers'), 15_000);
  const traffic = usePolled(GetTraffic, may('kmsd:GetTraffic'), 60_000);

  const self = status.data ? [asMember(status.data)] : [];
  const listed = members.data?.members;
  const sites = members.data ? describeSites(members.data) : undefined;
  const reporting = [...self, ...(listed ?? [])];
  const refresh = () => [status, members, traffic].forEach(({ reload }) => reload());
  return (
    <Page title="Cluster" description="Updated every 15 seconds." actions={<RefreshButton onClick={refresh} />}>
      {status.loading && !status.data && <NoAnswer />}
      <Loaded state={status} what="the cluster's status">
        {(data) => data && <Overview status={data} members={reporting} />}
      </Loaded>
      {warningsOf(reporting).length > 0 && <Warnings nodes={reporting} />}
      {may.loading ? (
        <Loading what="the members" />
      ) : (
        <Loaded state={members} what="the members">
          {() => (listed ?? self).length > 0 && <MemberTable members={listed ?? self} description={sites} />}
        </Loaded>
      )}
      {may('kmsd:GetTraffic') && (
        <Loaded state={traffic} what="the traffic">
          {(data) => data && <TrafficCharts traffic={data} />}
        </Loaded>
      )}
      <CliCommand command={[kmsdCli(['status']), kmsdCli(['members'])].join('\n')} />
    </Page>
  );
}
