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
  /** Of the token, person or certificate, null when it was not known. */
  readonly name: string | null;
  readonly address: string;
  readonly method: string;
  readonly path: string;
  readonly code: string;
  readonly reason: string;
}

export interface FrontDoorOptions {
  /** Null: whoever reaches this port may do all (the loopback, or client certificates). */
  readonly tokens: TokenBook | null;
  /** Vouches for people, whose groups stand beside the tokens. */
  readonly provider?: OpenIdProvider | null;
  /** Set while only this machine reaches the port: further names it may be addressed by. */
  readonly loopbackNames: readonly string[] | null;
  readonly isTls: boolean;
  readonly onlyReads: OnlyReads;
  readonly onRefused: (refused: RefusedAccess) => void;
  readonly now?: () => number;
}

/** What was allowed to whom, while the answer goes on. */
interface Allowance {
  readonly request: Request;
  readonly holder: Holder;
  readonly need: Need;
}

const bearer = /^Bearer +([\x21-\x7e]+) *$/i;
const pathCharsMax = 200;
const notKnown = 'the token is not known, or has expired';

/**
 * What every HTTP request passes first, before any controller or page: headers, where it comes
 * from, who sends it, and whether that one may. What is not known to be harmless is refused.
 */
export class FrontDoor {
  private readonly attempts: FailedAttempts;
  private readonly reports: FailedAttempts;
  private readonly holders: Holders | null;
  /** Refusals by code, since the node began. */
  readonly refused = new Map<string, number>();
  /** Answers that have not ended: a stream outlives the moment in which its token was checked. */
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
    if (response.destroyed) return; // The caller has left while a signature was proved.
    if (allowance !== null) {
      this.allowed.set(response, allowance);
      response.once('close', () => this.allowed.delete(response));
    }
    next();
  };

  /** Called every second: cuts off streams whose token was revoked, narrowed, or has expired. */
  review(): void {
    for (const [response, { request, holder, need }] of this.allowed) {
      if (!response.headersSent) continue; // It is answered soon, as it was allowed.
      if (permits(holder.rights(), need)) continue;
      this.allowed.delete(response);
      const name = callerName(request);
      this.report(request, name, 'UNAUTHENTICATED', 'the token of this stream is no longer good');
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

  /** Null where nothing can be taken back. */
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

  /** `why` is for the log. */
  private unknown(request: Request, reason: string, why = reason): MetadError {
    const retryAfterMs = this.attempts.fail(request.socket.remoteAddress ?? '');
    if (retryAfterMs !== null) {
      this.count('RATE_LIMITED');
      return new MetadError('RATE_LIMITED', 'too many refused tokens', { retryAfterMs });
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
    // What came along is not read: the connection cannot be used for another request.
    const { 'content-length': length, 'transfer-encoding': coding } = request.headers;
    if (coding !== undefined || Number(length ?? 0) > 0) response.setHeader('Connection', 'close');
    answerError(response, error);
  }
}

/** One that was not checked against the authority, as with probes, says nothing. */
function certificateName({ socket }: Request): string | null {
  if (!('getPeerCertificate' in socket) || !(socket as TLSSocket).authorized) return null;
  const { subject } = (socket as TLSSocket).getPeerCertificate();
  const name = subject?.CN;
  return name === undefined ? null : provedName('certificate', String(name));
}

function describeRoles(rights: readonly Right[]): string {
  const roles = new Set(rights.map(({ role }) => `a ${role}`));
  return roles.size === 0 ? 'somebody of no known group' : [...roles].join(' and ');
}

function describeNeed(need: Need): string {
  if (need.kind === 'operate') return 'administer';
  if (need.kind !== 'read' && need.kind !== 'write') return 'do this';
  return `${need.kind} ${need.namespace === null ? 'all namespaces' : `in ${need.namespace}`}`;
}
