// Tests the result types of callbacks. This file is only compiled, by `npm run check:types`.
import type { CacheOptions, RouterOptions, TenantRecord } from '@metad/client';

type Options = CacheOptions<TenantRecord>;

/** Until release 0.7, `onChange` returned `void`. */
export const forwardAsVoid = (
  options: Options,
  router: RouterOptions,
): [Options, RouterOptions] => [
  { onChange: (record, before): void => options.onChange?.(record, before) },
  { onChange: (): void => router.onChange?.() },
];

/** In release 0.8, `onChange` returned `unknown`, which a program can test and narrow. */
export async function inspectResults(options: Options, router: RouterOptions): Promise<void> {
  const changed = options.onChange?.(null, null);
  if (changed instanceof Promise) await changed;
  const routed = router.onChange?.();
  if (routed) await (routed as Promise<void>);
}

export const returnAnything = (result: unknown): (Options & RouterOptions)[] => [
  { onChange: (): unknown => result },
  { onChange: (): Promise<void> => Promise.resolve() },
  { onChange: (): number => 1 },
];
