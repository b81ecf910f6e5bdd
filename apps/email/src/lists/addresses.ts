import { isEmail } from 'class-validator';

/** The address in a cell such as `Ada <ada@example.com>`. Google Contacts joins those of one person with ` ::: `. */
export function addressIn(cell: string): string {
  const [first = ''] = cell.split(' ::: ');
  return (/^[^<>@]*<([^<>]+)>$/.exec(first)?.[1] ?? first).replace(/^mailto:/i, '');
}

export function isAddress(cell: string): boolean {
  return cell.includes('@') && isEmail(addressIn(cell));
}
