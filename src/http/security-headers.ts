import type { Response } from 'express';

/**
 * The default Content Security Policy. Pages may load resources only from this node, and may not
 * use inline scripts or styles.
 */
const POLICY = [
  "default-src 'self'",
  "img-src 'self' data:",
  "object-src 'none'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');

const yearSeconds = 31_536_000;

/**
 * Sets the security headers on every response. Routes with cacheable content override
 * `Cache-Control`.
 */
export function setSecurityHeaders(response: Response, isTls: boolean): void {
  response.setHeader('Content-Security-Policy', POLICY);
  response.setHeader('X-Content-Type-Options', 'nosniff');
  response.setHeader('X-Frame-Options', 'DENY');
  response.setHeader('Referrer-Policy', 'no-referrer');
  response.setHeader('Cross-Origin-Opener-Policy', 'same-origin');
  response.setHeader('Cross-Origin-Resource-Policy', 'same-origin');
  response.setHeader('Cache-Control', 'no-store');
  if (isTls) response.setHeader('Strict-Transport-Security', `max-age=${yearSeconds}`);
}
