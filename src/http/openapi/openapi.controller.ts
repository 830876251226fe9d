import { memoizeByObject } from '@metad/foundation';
import type { ActiveKinds } from '@metad/kinds/rules';
import { Controller, Get, Res } from '@nestjs/common';
import type { Response } from 'express';
import { AdminRouter } from '../../admin/admin-router.js';
import { KnownKinds } from '../../consensus/known-kinds.js';
import { LocalNodeInfo } from '../../common/local-node-info.js';
import { openApiDocument } from './openapi-document.js';

/** Serves `/openapi.json`. The document is cached until the set of kinds changes. */
@Controller()
export class OpenApiController {
  constructor(
    private readonly kinds: KnownKinds,
    private readonly nodeInfo: LocalNodeInfo,
    private readonly admin: AdminRouter,
  ) {}

  @Get('openapi.json')
  document(@Res() response: Response): void {
    response.type('json').send(this.described(this.kinds.now).text);
  }

  private readonly described = memoizeByObject((kinds: ActiveKinds) => ({
    text: JSON.stringify(openApiDocument(kinds, this.nodeInfo.version, this.admin.list())),
  }));
}
