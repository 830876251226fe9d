import { Injectable, type OnModuleInit } from '@nestjs/common';
import { DiscoveryService } from '@nestjs/core';
import { AdminRouter } from './admin-router.js';

/** Registers the administrative operations of all providers, in any module, with the router. */
@Injectable()
export class AdminOperationExplorer implements OnModuleInit {
  constructor(
    private readonly discovery: DiscoveryService,
    private readonly router: AdminRouter,
  ) {}

  onModuleInit(): void {
    // One instance can be provided under several tokens.
    const instances = new Set(
      this.discovery.getProviders().map(({ instance }): unknown => instance),
    );
    for (const instance of instances) {
      if (typeof instance === 'object' && instance !== null) this.router.register(instance);
    }
  }
}
