import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import type { Xml } from '../api/xml';
import { formatPolicy } from '../policy/document';
import type { PageProps } from '../shell/router';
import { Code } from '../ui/Code';
import { Time } from '../ui/Time';
import type { Entity } from './api';
import { CredentialCommands } from './CredentialCommands';
import { EntityPage } from './EntityPage';
import { pathOf } from './layout';
import { memberFacts } from './members';
import { admitted } from './rights';
import { Runs } from './runByFacts';

function facts(role: Xml, entity: Entity) {
  const lastUsed = role.child('RoleLastUsed').text('LastUsedDate');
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
function isLocalTeam(role: Entity): boolean {
  const team = admitted(role)?.team;
  return team !== undefined && !team.groups && !team.requiredClaims;
}

export default function RolePage({ params: { name = '' } }: PageProps) {
  return (
    <EntityPage kind="Role" name={name} facts={facts}>
      {(_, role) =>
        !isLocalTeam(role) && (
          <Container
            header={<Header description="Who can assume this role.">Trust policy</Header>}
            footer={role.path === pathOf('app') && <CredentialCommands entity={role} />}
          >
            <Code text={formatPolicy(role.trust)} label="Trust policy" />
          </Container>
        )
      }
    </EntityPage>
  );
}
