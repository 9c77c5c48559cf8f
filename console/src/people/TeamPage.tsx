import { teamEntity, teamName } from '../iam/layout';
import RolePage from '../iam/RolePage';
import type { PageProps } from '../shell/router';

/** The address has the name of the team or of its role. */
export default function TeamPage({ params: { name = '' } }: PageProps) {
  return <RolePage params={{ name: teamEntity(teamName(name)) }} />;
}
