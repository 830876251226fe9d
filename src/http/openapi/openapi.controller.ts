import { invalidFieldError } from '@metad/contract';
import { memoizeByObject } from '@metad/foundation';
import type { ActiveKinds } from '@metad/kinds/rules';
import { Controller, Get, Query, Res } from '@nestjs/common';
import type * as express from 'express';
import { AdminRouter } from '../../admin/admin-router.js';
import { KnownKinds } from '../../consensus/state/known-kinds.js';
import { LocalNodeInfo } from '../../common/local-node-info.js';
import { openApiDocument } from './openapi-document.js';
import { withoutUnions } from './openapi-schema-registry.js';

/** Serves `/openapi.json`. The document is cached until the set of kinds changes. */
@Controller()
export class OpenApiController {
  constructor(
    private readonly kinds: KnownKinds,
    private readonly nodeInfo: LocalNodeInfo,
    private readonly admin: AdminRouter,
  ) {}

  /** `?unions=false` is for the generators of languages that have no union types. */
  @Get('openapi.json')
  document(@Res() response: express.Response, @Query('unions') unions: unknown = 'true'): void {
    if (unions !== 'true' && unions !== 'false') {
      throw invalidFieldError('unions', 'must be true or false');
    }
    const { text, textWithoutUnions } = this.described(this.kinds.now);
    response.type('json').send(unions === 'true' ? text : textWithoutUnions);
  }

  private readonly described = memoizeByObject((kinds: ActiveKinds) => {
    const document = openApiDocument(kinds, this.nodeInfo.version, this.admin.list());
    return {
      text: JSON.stringify(document),
      textWithoutUnions: JSON.stringify(document, withoutUnions),
    };
  });
}
