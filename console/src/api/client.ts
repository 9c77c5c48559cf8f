import { isCredentialRejected } from './errors';
import { isRepeatableOperation } from './repeatable';
import { canonicalQuery, type Credential, type HttpRequest } from './sigv4';
import { send, type BeforeRetry } from './transport';
import { Xml } from './xml';

const targetPrefixes = {
  kms: 'TrentService',
  cloudtrail: 'CloudTrail_20131101',
  secretsmanager: 'secretsmanager',
  ssm: 'AmazonSSM',
};

const queryVersions = { iam: '2010-05-08', sts: '2011-06-15' };

export interface CallOptions {
  signal?: AbortSignal;
  /** The default is the client's Region. */
  region?: string;
  /** Makes a call that the user repeats a retry of the first one. The default is a new ID. */
  invocationId?: string;
  /** Repeats the comparison that preceded a write, because its retries can come much later. */
  beforeRetry?: BeforeRetry;
  /** Says that a repeat of this write can undo nothing. The default is in repeatable.ts, or is the operation's effect. */
  repeatable?: boolean;
}

/** One of kmsd's own operations. wire/admin/declaration.go explains the effects. */
export interface Operation<Input, Output> {
  method: string;
  path: string;
  effect: 'Writes' | 'WritesOnce' | 'SignsIn' | 'Reads';
  /** Exists only for the type checker. */
  types?: [Input, Output];
}

/** Rejects the members that the server does not know. TypeScript would accept them in a variable or a spread. */
type NoOthers<Given, Input> = Record<Exclude<Given extends unknown ? keyof Given : never, keyof Input>, never>;

/** Flattens lists and structures as the Query protocol does. */
function pairs([name, value]: [string, unknown]): [string, string][] {
  if (Array.isArray(value)) return value.flatMap((each, index) => pairs([`${name}.member.${index + 1}`, each]));
  if (value instanceof Object)
    return Object.entries(value).flatMap(([member, each]) => pairs([`${name}.${member}`, each]));
  return value === undefined ? [] : [[name, typeof value === 'string' ? value : JSON.stringify(value)]];
}

function encode(parameters: object): string {
  return canonicalQuery(Object.entries(parameters).flatMap(pairs));
}

/** Puts the member that a path names into the path, and the others into its query. */
function withMembers(path: string, input: object): string {
  const members = Object.entries(input).flatMap(pairs);
  const named = members.find(([name]) => path.includes(`{${name}}`));
  const query = canonicalQuery(members.filter((member) => member !== named));
  return path.replace(/\{\w+\}/, encodeURIComponent(named?.[1] ?? '')) + (query && `?${query}`);
}

interface ClientOptions {
  /** The default is the origin of the page. */
  endpoint?: string;
  onCredentialRejected?: () => void;
}

/** Calls kmsd's API. Without a credential, calls are not signed. */
export class Client {
  constructor(
    readonly region: string,
    private readonly credential?: Credential,
    private readonly options: ClientOptions = {},
  ) {}

  kms<Output>(operation: string, input: object, options?: CallOptions): Promise<Output> {
    return this.json('kms', operation, input, options);
  }

  /** Calls a service that uses AWS's JSON protocol. */
  async json<Output>(service: keyof typeof targetPrefixes, operation: string, input: object, options?: CallOptions) {
    const target = `${targetPrefixes[service]}.${operation}`;
    const headers = { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': target };
    const request = { method: 'POST', url: this.url('/'), headers, body: JSON.stringify(input) };
    const repeatable = isRepeatableOperation(service, operation, input);
    return JSON.parse((await this.send(service, request, { repeatable, ...options })) || '{}') as Output;
  }

  /** Calls a service that uses AWS's Query protocol, and returns the result element. */
  async query(service: keyof typeof queryVersions, action: string, input: object, options?: CallOptions) {
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const body = encode({ ...input, Action: action, Version: queryVersions[service] });
    const request = { method: 'POST', url: this.url('/'), headers, body };
    const repeatable = isRepeatableOperation(service, action, input);
    return Xml.parse(await this.send(service, request, { repeatable, ...options })).child(`${action}Result`);
  }

  /** Calls an operation of admin.gen.ts. The input is in the URL if the method has no body or the path has a variable. */
  async admin<Input extends object, Output, Given extends Input>(
    { method, path, effect }: Operation<Input, Output>,
    input: Given & NoOthers<Given, Input>,
    options?: CallOptions,
  ) {
    const request: HttpRequest = { method, url: this.url(path), headers: {} };
    if (method === 'GET' || method === 'DELETE' || path.includes('{')) {
      request.url = this.url(withMembers(path, input));
    } else {
      request.headers['content-type'] = 'application/json';
      request.body = JSON.stringify(input);
    }
    const repeatable = effect !== 'Writes';
    return JSON.parse((await this.send('kmsd', request, { repeatable, ...options })) || '{}') as Output;
  }

  private url(path: string): URL {
    return new URL(path, this.options.endpoint ?? location.origin);
  }

  private async send(service: string, request: HttpRequest, options: CallOptions): Promise<string> {
    const { region = this.region, ...rest } = options;
    const signer = this.credential && { credential: this.credential, scope: { region, service } };
    try {
      return await send({ ...request, ...rest, signer });
    } catch (error) {
      if (isCredentialRejected(error)) this.options.onCredentialRejected?.();
      throw error;
    }
  }
}
