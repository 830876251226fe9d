import { Injectable } from '@nestjs/common';
import { invariant } from '@metad/foundation';

export interface HealthCheckResult {
  readonly ok: boolean;
  /** A one-line description of the problem or the current state, for operators. */
  readonly detail: string;
}

export type HealthProbe = 'live' | 'ready' | 'startup';

interface Check {
  readonly name: string;
  readonly probes: readonly HealthProbe[];
  readonly check: () => HealthCheckResult;
}

interface ProbeReport {
  readonly ok: boolean;
  readonly checks: readonly (HealthCheckResult & { readonly name: string })[];
}

/**
 * A registry of health checks. Each component registers its own checks, and a probe runs those that
 * apply to it.
 */
@Injectable()
export class HealthChecks {
  private readonly checks: Check[] = [];

  register(name: string, probes: readonly HealthProbe[], check: () => HealthCheckResult): void {
    invariant(!this.checks.some((known) => known.name === name), 'a check is registered once');
    this.checks.push({ name, probes, check });
  }

  report(probe: HealthProbe): ProbeReport {
    const checks = this.checks
      .filter((check) => check.probes.includes(probe))
      .map(({ name, check }) => ({ name, ...check() }));
    return { ok: checks.every((check) => check.ok), checks };
  }
}
