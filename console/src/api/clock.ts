/** Smaller differences are ignored, because the Date header has whole seconds and takes time to arrive. */
const toleranceMs = 30_000;

let offsetMs = 0;

/** Returns the cluster's time in milliseconds. Signatures need it, and the browser's clock may be wrong. */
export function serverNow(): number {
  return Date.now() + offsetMs;
}

/** Corrects serverNow from the Date header of a response. */
export function observeDate(header: string | null): void {
  const time = Date.parse(header ?? '');
  if (Math.abs(time - serverNow()) > toleranceMs) offsetMs = time - Date.now();
}

/** Reports whether a time that serverNow returned before a correction was too far off. */
export function wasSkewed(signedAt: number): boolean {
  return Math.abs(serverNow() - signedAt) > 2 * toleranceMs;
}
