/** Like `shift`, which costs ten times as much as `pop` for the common list of one element. */
export function takeFirst<T>(list: T[]): T | undefined {
  return list.length === 1 ? list.pop() : list.shift();
}
