import { EntitySchema } from '@mikro-orm/core';
import { Column, Entity, PrimaryGeneratedColumn } from 'typeorm';

@Entity('writes')
export class Write {
  @PrimaryGeneratedColumn()
  id!: number;

  @Column()
  label!: string;
}

export const Product = new EntitySchema<{ id: string }>({
  name: 'Product',
  properties: { id: { type: 'string', primary: true } },
});
