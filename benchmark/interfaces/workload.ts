/**
 * The calls that every interface makes. `go-caller/main.go` repeats these rules.
 *
 * Tenant `n` begins in cell `n % cells`. The calls are numbered, and visit the tenants in a scattered
 * order. Each visit by a move takes the tenant one cell further, so every move changes three records,
 * and every cell keeps about `placementsPerCell` tenants.
 */
export const placementsPerCell = 100;
export const pageItems = 50;
/** A prime, so that the calls visit every tenant and every cell. */
const stride = 7_919;

export const OPERATIONS = ['lookup', 'list', 'write', 'transaction'] as const;
export type Operation = (typeof OPERATIONS)[number];

export interface Endpoints {
  readonly natsUrl: string;
  readonly httpUrls: readonly string[];
}

/** A line that a calling process reads. */
export interface Round extends Endpoints {
  readonly operation: Operation;
  readonly placements: number;
  /** The number of the first call, or of the first move if the operation writes. */
  readonly first: number;
  readonly callers: number;
  readonly ms: number;
}

/** The line with which a calling process answers, after it has checked every reply. */
export interface RoundResult {
  readonly calls: number;
  readonly ms: number;
  /** The first number that the round has not used. */
  readonly next: number;
}

export type Move = Readonly<Record<'tenant' | 'to', string>>;

export const tenantOf = (call: number, placements: number): string =>
  `tenant-${(call * stride) % placements}`;

export const cellOf = (call: number, placements: number, distance = 0): string =>
  `cell-${(call * stride + distance) % (placements / placementsPerCell)}`;

export const moveOf = (call: number, placements: number): Move => ({
  tenant: tenantOf(call, placements),
  to: cellOf(call, placements, Math.floor(call / placements) + 1),
});
