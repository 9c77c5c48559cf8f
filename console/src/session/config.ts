import { send } from '../api/transport';

export interface OidcConfig {
  issuer: string;
  clientId: string;
  scopes: string[];
  /** The roles that are offered besides the teams. */
  roles: string[];
  accountId: string;
  cliClientId: string;
  groupsClaim: string;
  /** Set if people can commonly choose the value of that claim. */
  claimWarning?: string;
}

export interface Config {
  /** Empty if the cluster serves every Region. */
  regions: string[];
  oidc?: OidcConfig;
}

export async function loadConfig(): Promise<Config> {
  return JSON.parse(await send({ method: 'GET', url: new URL('config.json', location.href), headers: {} })) as Config;
}
