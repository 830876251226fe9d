import type { TLSSocket } from 'node:tls';
import { MetadError, provedName } from '@metad/contract';
import { FailedAttempts } from '../../limits/failed-attempts.js';
import { Holders, type Holder } from '../../auth/tokens/holders.js';
import type { OpenIdProvider } from '../../auth/oidc/open-id-provider.js';
import type { Right } from '../../auth/tokens/tokens-file.js';
import type { TokenBook } from '../../auth/tokens/token-book.js';
import type { NextFunction, Request, Response } from 'express';
import { answerError } from '../http-answer.js';
import { setSecurityHeaders } from '../security-headers.js';
import { callerName, rememberCaller } from './caller.js';
import { needOf, permits, permittedBy, type Need, type OnlyReads } from './route-access.js';
import { foreignness, misaddressed } from './same-origin.js';

export interface RefusedAccess {
  /** The name of the token, user or certificate, or null if the caller was not identified. */
  readonly name: string | null;
  readonly address: string;
  readonly method: string;
  readonly path: string;
  readonly code: string;
  readonly reason: string;
}

export interface FrontDoorOptions {
  /**
   * The valid tokens. If null, anyone who can connect has full access, which suits a loopback
   * address or required client certificates.
   */
  readonly tokens: TokenBook | null;
  /** The OpenID provider that authenticates users. The tokens file gives their groups' rights. */
  readonly provider?: OpenIdProvider | null;
  /** Additional allowed `Host` names if the port is bound to loopback. Null disables the check. */
  readonly loopbackNames: readonly string[] | null;
  readonly isTls: boolean;
  readonly onlyReads: OnlyReads;
  readonly onRefused: (refused: RefusedAccess) => void;
  readonly now?: () => number;
}

/** The access granted to a request, kept while its response is open so that it can be rechecked. */
interface Allowance {
  readonly request: Request;
  readonly holder: Holder;
  readonly need: Need;
}

const bearer = /^Bearer +([\x21-\x7e]+) *$/i;
const pathCharsMax = 200;
const notKnown = 'the token is not known, or has expired';

/**
 * The first middleware for every HTTP request. It sets security headers, checks the request's host
 * and origin, authenticates the caller and checks the caller's rights.
 *
 * Invariants:
 * - Access is denied by default: a route that is not known to be harmless needs the operator role.
 * - An open stream is closed within a second after its token loses the required rights.
 */
export class FrontDoor {
  private readonly attempts: FailedAttempts;
  private readonly reports: FailedAttempts;
  private readonly holders: Holders | null;
  /** Number of rejected requests by error code since the node started. */
  readonly refused = new Map<string, number>();
  /** Open responses. They are tracked because a stream can outlive its token. */
  private readonly allowed = new Map<Response, Allowance>();

  constructor(private readonly options: FrontDoorOptions) {
    const { tokens, provider = null, now = Date.now } = options;
    this.holders = tokens && new Holders(tokens, provider, now);
    this.attempts = new FailedAttempts(now);
    this.reports = new FailedAttempts(now);
  }

  readonly handle = async (
    request: Request,
    response: Response,
    next: NextFunction,
  ): Promise<void> => {
    setSecurityHeaders(response, this.options.isTls);
    let allowance: Allowance | null;
    try {
      this.mustBeAddressedHere(request);
      allowance = await this.mustBeAllowed(request);
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
      this.refuse(request, response, error);
      return;
    }
    if (response.destroyed) return; // The client disconnected while its token was being verified.
    if (allowance !== null) {
      this.allowed.set(response, allowance);
      response.once('close', () => this.allowed.delete(response));
    }
    next();
  };

  /** Closes streams whose token has expired, been revoked or lost rights. Runs every second. */
  review(): void {
    for (const [response, { request, holder, need }] of this.allowed) {
      // Only streams are closed. An ordinary request may finish.
      if (!response.headersSent) continue;
      if (permits(holder.rights(), need)) continue;
      this.allowed.delete(response);
      const name = callerName(request);
      this.report(request, name, 'UNAUTHENTICATED', 'the token of this stream has expired or lost its rights');
      response.destroy();
    }
  }

  private mustBeAddressedHere(request: Request): void {
    const { loopbackNames } = this.options;
    const fault =
      (loopbackNames === null ? null : misaddressed(request.headers, loopbackNames)) ??
      foreignness(request.method, request.headers);
    if (fault === null) return;
    this.report(request, null, 'FORBIDDEN', fault);
    throw new MetadError('FORBIDDEN', `this request is refused: ${fault}`);
  }

  /** Throws unless the request is authorized. Returns null if no revocable token was involved. */
  private async mustBeAllowed(request: Request): Promise<Allowance | null> {
    const { holders } = this;
    if (holders === null) {
      rememberCaller(request, certificateName(request));
      return null;
    }
    const need = needOf(request.method, request.path, this.options.onlyReads);
    const [, given] = bearer.exec(request.headers.authorization ?? '') ?? [];
    if (given === undefined) {
      if (need.kind === 'nothing') return null;
      throw this.unknown(request, 'a token is needed: Authorization: Bearer …');
    }
    const holder = await holders.find(given).catch((error: Error) => {
      throw this.unknown(request, notKnown, `${notKnown}: ${error.message}`);
    });
    const { kind, name } = holder;
    const rights = holder.rights();
    rememberCaller(request, provedName(kind, name), permittedBy(rights));
    if (permits(rights, need)) return { request, holder, need };
    const reason = `${describeRoles(rights)} may not ${describeNeed(need)}`;
    this.report(request, provedName(kind, name), 'FORBIDDEN', reason);
    throw new MetadError('FORBIDDEN', reason, { [kind]: name });
  }

  /**
   * Records a failed authentication and returns its error. `reason` is sent; `why` is only logged.
   */
  private unknown(request: Request, reason: string, why = reason): MetadError {
    const retryAfterMs = this.attempts.fail(request.socket.remoteAddress ?? '');
    if (retryAfterMs !== null) {
      this.count('RATE_LIMITED');
      return new MetadError('RATE_LIMITED', 'too many failed authentication attempts', { retryAfterMs });
    }
    this.report(request, certificateName(request), 'UNAUTHENTICATED', why);
    return new MetadError('UNAUTHENTICATED', reason);
  }

  private report(request: Request, name: string | null, code: string, reason: string): void {
    const { method, path } = request;
    const address = request.socket.remoteAddress ?? '';
    this.count(code);
    if (this.reports.fail(`${code} ${address}`) !== null) return;
    const shortened = path.slice(0, pathCharsMax);
    this.options.onRefused({ name, address, method, path: shortened, code, reason });
  }

  private count(code: string): void {
    this.refused.set(code, (this.refused.get(code) ?? 0) + 1);
  }

  private refuse(request: Request, response: Response, error: MetadError): void {
    if (error.code === 'UNAUTHENTICATED') response.setHeader('WWW-Authenticate', 'Bearer');
    const { retryAfterMs } = error.details as { retryAfterMs?: number };
    if (retryAfterMs !== undefined) {
      response.setHeader('Retry-After', String(Math.ceil(retryAfterMs / 1_000)));
    }
    // The request body has not been read, so the connection cannot be reused.
    const { 'content-length': length, 'transfer-encoding': coding } = request.headers;
    if (coding !== undefined || Number(length ?? 0) > 0) response.setHeader('Connection', 'close');
    answerError(response, error);
  }
}

/** Returns the client certificate's name, or null if the certificate was not verified by the CA. */
function certificateName({ socket }: Request): string | null {
  if (!('getPeerCertificate' in socket) || !(socket as TLSSocket).authorized) return null;
  const { subject } = (socket as TLSSocket).getPeerCertificate();
  const name = subject?.CN;
  return name === undefined ? null : provedName('certificate', String(name));
}

function describeRoles(rights: readonly Right[]): string {
  const roles = new Set(rights.map(({ role }) => `a ${role}`));
  return roles.size === 0 ? 'a user who is in no configured group' : [...roles].join(' and ');
}

function describeNeed(need: Need): string {
  if (need.kind === 'operate') return 'administer';
  if (need.kind !== 'read' && need.kind !== 'write') return 'do this';
  return `${need.kind} ${need.namespace === null ? 'all namespaces' : `in ${need.namespace}`}`;
}
