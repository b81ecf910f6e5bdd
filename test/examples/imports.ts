import { Injectable } from '@nestjs/common';
import { Bus, Respond, type UploadMessage, call, json } from 'trunkline';

interface Person {
  readonly email: string;
}
export const ImportPeople = call.upload('people.import', {
  request: json<{ list: string }>(),
  part: json<Person>(),
  reply: json<{ added: number }>(),
});

@Injectable()
export class People {
  readonly lists = new Map<string, Person[]>();

  @Respond(ImportPeople)
  async import({ list }: { list: string }, { parts }: UploadMessage<Person>) {
    const people: Person[] = [];
    for await (const person of parts) people.push(person); // throws when the caller gives up, fails or dies
    this.lists.set(list, people);
    return { added: people.length };
  }
}

@Injectable()
export class Crm {
  constructor(private readonly bus: Bus) {}

  async send(people: AsyncIterable<Person>): Promise<number> {
    const { added } = await this.bus.upload(ImportPeople, { list: 'customers' }, people); // a file, a cursor, a request's body
    return added;
  }
}
