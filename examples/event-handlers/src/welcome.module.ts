import { TenantPlaced } from '@metad/server';
import { Injectable, Logger, Module } from '@nestjs/common';
import { CommandHandler, CqrsModule, ofType, Saga } from '@nestjs/cqrs';
import { map, type Observable } from 'rxjs';

class WelcomeTenant {
  constructor(readonly tenantId: string) {}
}

@CommandHandler(WelcomeTenant)
class WelcomeTenantHandler {
  private readonly logger = new Logger('Welcome');

  async execute({ tenantId }: WelcomeTenant): Promise<void> {
    this.logger.log(`welcome, ${tenantId}`);
  }
}

@Injectable()
class TenantSagas {
  @Saga()
  welcome = (events: Observable<object>): Observable<WelcomeTenant> =>
    events.pipe(
      ofType(TenantPlaced),
      map(({ id }) => new WelcomeTenant(id)),
    );
}

@Module({ imports: [CqrsModule], providers: [TenantSagas, WelcomeTenantHandler] })
export class WelcomeModule {}
