import { useLayoutEffect, useState } from 'react';
import { readPreference, writePreference } from '../shell/preferences';
import { changeQuery, regionalPath, useLocation } from '../shell/router';

/** What the selector offers if the cluster serves every Region. A link can name any other. */
const awsRegions = `us-east-1 us-east-2 us-west-1 us-west-2 af-south-1 ap-east-1 ap-east-2 ap-northeast-1 ap-northeast-2
  ap-northeast-3 ap-south-1 ap-south-2 ap-southeast-1 ap-southeast-2 ap-southeast-3 ap-southeast-4 ap-southeast-5
  ap-southeast-6 ap-southeast-7 ca-central-1 ca-west-1 eu-central-1 eu-central-2 eu-north-1 eu-south-1 eu-south-2
  eu-west-1 eu-west-2 eu-west-3 il-central-1 me-central-1 me-south-1 mx-central-1 sa-east-1`.split(/\s+/);

export const defaultRegion = 'us-east-1';

function accepted(region: string | null, served: string[]): string | undefined {
  if (region === null) return undefined;
  return (served.length > 0 ? served.includes(region) : /^[a-z][a-z\d-]{1,31}$/.test(region)) ? region : undefined;
}

function regionOfArn(path: string): string | undefined {
  return /^\/(?:keys|secrets|parameters)\/arn:[^:]+:[^:]+:([a-z\d-]+):/.exec(path.replace(/%3A/gi, ':'))?.[1];
}

/**
 * Returns the selected Region: the address's, its ARN's, or else the last one used. It writes that into the address.
 * `unserved` is set if the address names a Region that the cluster lacks.
 */
export function useRegion(served: string[]): { region: string; unserved?: string } {
  const { path, query } = useLocation();
  const stated = query.get('region');
  const named = stated || (regionOfArn(path) ?? null);
  const linked = accepted(named, served);
  const [last, select] = useState(() => accepted(readPreference('region'), served) ?? served[0] ?? defaultRegion);
  const region = linked ?? last;

  useLayoutEffect(() => {
    select(region);
    writePreference('region', region);
  }, [region]);
  useLayoutEffect(() => {
    if (!stated && regionalPath.test(path)) changeQuery({ region: named ?? region });
  }, [stated, named, path, region]);

  if (!named || linked) return { region };
  // The events of IAM are in the default Region, even if it is not served.
  return path === '/audit' && named === defaultRegion ? { region: named } : { region, unserved: named };
}

export function offeredRegions(served: string[], selected: string): string[] {
  return served.length > 0 ? served : [...new Set([...awsRegions, selected])];
}
