import { devNull } from 'node:os';

export const operatorAccount = '123456789012';
export const region = 'us-east-1';

/** Keeps commands from using the AWS settings and credentials of the machine. */
export const isolated = {
  AWS_CONFIG_FILE: devNull,
  AWS_SHARED_CREDENTIALS_FILE: devNull,
  AWS_EC2_METADATA_DISABLED: 'true',
};

/** What the global setup tells the tests about the cluster. */
export interface Shared {
  binary: string;
  caFile: string;
  nodes: { name: string; port: number }[];
  root: { accessKeyId: string; secretAccessKey: string };
  /** Takes POST /kill/NAME and POST /start/NAME. */
  control: string;
  /** The URL of the OpenID provider. */
  issuer: string;
}

export function shared(): Shared {
  return JSON.parse(process.env.KMSD_CONSOLE_CLUSTER ?? '') as Shared;
}
