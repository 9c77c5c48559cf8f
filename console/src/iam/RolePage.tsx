import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import type { Xml } from '../api/xml';
import { formatPolicy } from '../policy/document';
import type { PageProps } from '../shell/router';
import { Code } from '../ui/Code';
import { Time } from '../ui/Time';
import { entityOf, type Entity } from './api';
import { CredentialCommands } from './CredentialCommands';
import { EntityPage } from './EntityPage';
import { pathOf } from './layout';
import { memberFacts } from './members';
import { teamTrustPolicy } from './rights';
import { Runs } from './runByFacts';

function facts(role: Xml) {
  const lastUsed = role.child('RoleLastUsed').text('LastUsedDate');
  const entity = entityOf('Role', role);
  const isTeam = entity.path === pathOf('team');
  return [
    ...(isTeam
      ? [
          ...memberFacts(entity),
          { label: 'Runs these applications, and has their rights', value: <Runs role={entity} /> },
        ]
      : []),
    {
      label: isTeam ? 'Last use with single sign-on' : 'Last used',
      value: lastUsed ? <Time value={lastUsed} relative /> : 'No use recorded',
    },
    { label: 'Longest session', value: `${Math.round(Number(role.text('MaxSessionDuration')) / 60)} minutes` },
  ];
}

/** Nobody can assume the role of a team without groups at an identity provider. */
function isLocalTeam({ path, trust }: Entity): boolean {
  return path === pathOf('team') && JSON.stringify(JSON.parse(trust)) === teamTrustPolicy(undefined, '');
}

export default function RolePage({ params: { name = '' } }: PageProps) {
  return (
    <EntityPage kind="Role" name={name} facts={facts}>
      {(role) =>
        !isLocalTeam(entityOf('Role', role)) && (
          <Container
            header={<Header description="Who can assume this role.">Trust policy</Header>}
            footer={role.text('Path') === pathOf('app') && <CredentialCommands entity={entityOf('Role', role)} />}
          >
            <Code text={formatPolicy(decodeURIComponent(role.text('AssumeRolePolicyDocument')))} label="Trust policy" />
          </Container>
        )
      }
    </EntityPage>
  );
}
