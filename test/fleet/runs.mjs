/** A kill this soon after a handler has returned may prevent its acknowledgement or reply. */
export const ACKNOWLEDGEMENT_US = 1_000_000;

const describeRun = ({ id, run, outcome }) => `${id} in ${run} (${outcome})`;
export const describeRuns = (runs) => runs.map(describeRun).join(', then ');

/** Each `start`, with its `outcome` and the times at which it ended and its process was killed. */
export function runsOf(all) {
  const timesOf = (events, field) => new Map(events.map((event) => [event[field], event.at]));
  const kills = all('signal').filter(({ signal }) => signal === 'SIGKILL');
  const [ended, aborted] = [timesOf(all('end'), 'run'), timesOf(all('abort'), 'run')];
  const [killed, exited] = [timesOf(kills, 'instance'), timesOf(all('exit'), 'instance')];
  return all('start').map((start) => {
    const { run, source } = start;
    return {
      ...start,
      outcome: ended.has(run) ? 'succeeded' : aborted.has(run) ? 'aborted' : 'unfinished',
      endedAt: ended.get(run) ?? aborted.get(run) ?? killed.get(source) ?? exited.get(source) ?? Infinity,
      killedAt: killed.get(source) ?? Infinity,
    };
  });
}

/** Whether the run's own process logged such a warning about its message. */
export function isLogged(warnings, run, pattern) {
  const namesMessage = (text) => /messageIds?=([^,)]+)/.exec(text)?.[1].split(' ').includes(run.messageId);
  return warnings.some(({ source, text }) => source === run.source && pattern.test(text) && namesMessage(text));
}

export const isSilentRepeat = (warnings, run) => !isLogged(warnings, run, /running .* again/);
