/** Maximum factor by which relapses lengthen `slowReturnMs`. */
const returnFactorMax = 16;
/** A failure is a relapse if it follows a return within this multiple of `slowReturnMs`. */
const relapseFactor = 20;

/**
 * Returns the multiple of `slowReturnMs` for a failure that began `sinceReturnMs` after the node's
 * last return. It is 1 unless the failure is a relapse, which doubles the previous `factor`.
 */
export function nextReturnFactor(
  factor: number,
  sinceReturnMs: number,
  slowReturnMs: number,
): number {
  const isRelapse = sinceReturnMs < relapseFactor * slowReturnMs;
  return isRelapse ? Math.min(returnFactorMax, 2 * factor) : 1;
}
