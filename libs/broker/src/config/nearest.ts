import leven from 'leven';

/** The known name that is closest to a mistyped one, or undefined if none is close. */
export function nearestName(typed: string, known: Iterable<string>): string | undefined {
  let nearest: string | undefined;
  let least = Math.max(3, Math.floor(typed.length / 3)) + 1;
  for (const name of known) {
    const distance = leven(typed.toLowerCase(), name);
    if (distance < least) {
      least = distance;
      nearest = name;
    }
  }
  return nearest;
}
