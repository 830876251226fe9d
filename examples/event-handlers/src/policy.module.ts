import { ForbiddenException, Module } from '@nestjs/common';
import type { CanActivate, ExecutionContext } from '@nestjs/common';
import { APP_GUARD } from '@nestjs/core';

type RequestBody = { data?: { cell?: unknown } } | undefined;

class ClosedCellGuard implements CanActivate {
  canActivate(context: ExecutionContext): boolean {
    const body =
      context.getType() === 'rpc'
        ? context.switchToRpc().getData<RequestBody>()
        : context.switchToHttp().getRequest<{ body: RequestBody }>().body;
    if (body?.data?.cell === 'legacy') {
      throw new ForbiddenException('the cell legacy is closed');
    }
    return true;
  }
}

@Module({ providers: [{ provide: APP_GUARD, useClass: ClosedCellGuard }] })
export class PolicyModule {}
