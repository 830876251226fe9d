import type { Request } from 'express';
import { RequestProperty } from '../request-property.js';

/** A summary of what the sender of an HTTP request is allowed to do. */
export interface CallerPermissions {
  readonly mayOperate: boolean;
  /** The namespaces in which the caller may write. Null means all namespaces. */
  readonly writesIn: readonly string[] | null;
}

interface Caller {
  readonly name: string | null;
  readonly permitted: CallerPermissions;
}

const ALL: CallerPermissions = { mayOperate: true, writesIn: null };
const callers = new RequestProperty<Caller>();

/**
 * Attaches the caller's name and permissions to an HTTP request. `name` is null if the node
 * requires no authentication.
 */
export const setRequestCaller = (request: Request, name: string | null, permitted = ALL): void => {
  callers.set(request, { name, permitted });
};

/**
 * Returns the caller's identity for the audit log, such as `token:billing`,
 * `person:ann@example.com` or `certificate:ops`. Null if the caller is anonymous.
 */
export const callerName = (request: Request): string | null => callers.get(request)?.name ?? null;

/** Returns the caller's permissions, so that the dashboard can hide forbidden actions. */
export const callerPermissions = (request: Request): CallerPermissions =>
  callers.get(request)?.permitted ?? { mayOperate: false, writesIn: [] };

const kindChecks = new RequestProperty<(kind: string | null) => void>();

/** Attaches the function that `requireKindAccess` calls for a request that has a token. */
export const setKindCheck = (request: Request, check: (kind: string | null) => void): void => {
  kindChecks.set(request, check);
};

/**
 * Throws FORBIDDEN unless the caller may read the kind that `findKind` returns, or all kinds if it
 * returns null. `findKind` is not called if the node checks no tokens.
 */
export const requireKindAccess = (request: Request, findKind: () => string | null): void =>
  kindChecks.get(request)?.(findKind());
