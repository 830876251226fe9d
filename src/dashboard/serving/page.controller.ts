import { createHash } from 'node:crypto';
import { extname } from 'node:path';
import { Controller, Get, Inject, Req, Res } from '@nestjs/common';
import { OpenIdProvider } from '../../auth/oidc/open-id-provider.js';
import type { SignInOptions } from '../../auth/browser/sign-in.js';
import type * as express from 'express';
import { routeNotFoundError } from '../../http/http-answer.js';
import { HTML_FILES_BY_URL_PATH, readDashboardStaticFiles } from './page-files.js';

const headersFor = (importMap: string, provider: string | null) => ({
  /**
   * Builds the dashboard's Content Security Policy header. The page may load only its own files,
   * and may connect only to this node and the OpenID provider.
   */
  'Content-Security-Policy': [
    "default-src 'none'",
    `script-src 'self' 'sha256-${createHash('sha256').update(importMap).digest('base64')}'`,
    "style-src 'self'",
    "font-src 'self'",
    "img-src 'self'",
    `connect-src 'self' ${provider ?? ''}`,
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join('; '),
  'Permissions-Policy': 'camera=(), geolocation=(), microphone=()',
  'Cache-Control': 'no-cache',
});

/** Serves the dashboard at `/`, the API documentation at `/docs`, and their static files. */
@Controller()
export class PageController {
  private readonly page = readDashboardStaticFiles();

  constructor(@Inject(OpenIdProvider) private readonly provider: OpenIdProvider | null) {}

  /**
   * Returns the dashboard's sign-in options from cached data. The handler does not wait for the
   * OpenID provider, so an unreachable provider cannot delay loading the page.
   */
  @Get('dashboard/sign-in.json')
  signIn(): SignInOptions {
    const signIn = this.provider?.signIn ?? null;
    const isAway = this.provider !== null && !this.provider.isDiscovered;
    if (isAway) void this.provider?.refresh();
    return { signIn, isAway };
  }

  @Get(['/', 'docs', 'dashboard/*path', 'auth/browser/*path', 'libs/:lib/src/*path'])
  file(@Req() request: express.Request, @Res() response: express.Response): void {
    const { files, importMap } = this.page;
    const name = HTML_FILES_BY_URL_PATH[request.path] ?? request.path;
    const body = files.get(name);
    if (body === undefined) throw routeNotFoundError(request);
    const signIn = this.provider?.signIn ?? null;
    const headers = headersFor(importMap, signIn && new URL(signIn.token).origin);
    response.set(headers).type(extname(name)).send(body); // `send` adds an ETag header itself.
  }
}
