const timeoutMs = 15_000;

/** The settings that a public client needs to request tokens. */
export interface TokenEndpoint {
  readonly clientId: string;
  /** The URL of the OpenID provider's token endpoint. */
  readonly token: string;
}

export interface IssuedTokens {
  readonly idToken: string;
  readonly refreshToken: string | null;
}

/** The OpenID provider has refused to issue an ID token, so a retry would not help. */
export class GrantRejectedError extends Error {
  override readonly name = 'GrantRejectedError';
}

/**
 * Exchanges an authorization code or a refresh token for new tokens. Any error other than a
 * GrantRejectedError may be temporary.
 */
export async function requestTokens(
  endpoint: TokenEndpoint,
  grant: Readonly<Record<string, string>>,
): Promise<IssuedTokens> {
  const body = new URLSearchParams({ client_id: endpoint.clientId, ...grant });
  const signal = AbortSignal.timeout(timeoutMs);
  let status: number;
  let reply: Record<string, unknown>;
  try {
    const response = await fetch(endpoint.token, { method: 'POST', body, signal });
    status = response.status;
    reply = (await response.json()) as Record<string, unknown>;
  } catch (cause) {
    throw new Error('the OpenID provider is unavailable', { cause });
  }
  const { id_token: idToken, refresh_token: refreshToken, error } = reply;
  if (typeof idToken === 'string')
    return { idToken, refreshToken: typeof refreshToken === 'string' ? refreshToken : null };
  const reason = typeof error === 'string' ? error : `HTTP ${status}`;
  const message = `the OpenID provider returned no ID token (${reason})`;
  const isTemporary = status >= 500 || status === 408 || status === 429;
  throw isTemporary ? new Error(message) : new GrantRejectedError(message);
}
