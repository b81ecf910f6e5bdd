import { Injectable, NotFoundException } from '@nestjs/common';
import { Respond, Subscribe } from 'trunkline';
import { GetUser, type Order, OrderPlaced } from './contracts.js';

@Injectable()
export class Users {
  @Respond(GetUser)
  find(id: string) {
    if (id !== 'ada') throw new NotFoundException(`no user ${id}`);
    return { name: 'Ada' };
  }
}

@Injectable()
export class Receipts {
  @Subscribe(OrderPlaced)
  send({ customer, product }: Order): void {
    console.log(`users: receipt for ${customer}'s ${product}`);
  }
}
