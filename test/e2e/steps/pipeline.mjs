// The surroundings of the pipeline example. The mocks are not idempotent: they journal every call.
import { setTimeout as sleep } from 'node:timers/promises';
import { Reject } from 'trunkline';
import { Combine, Encode, Notify, Split, Videos } from '../../../apps/examples/dist/pipeline/videos.js';

function mocks({ bus, journal, scenario }) {
  const media = {
    async probeHeights(id) {
      // The worst time for a repeat is when the earlier members have finished, and their ids are free.
      while (journal.has(id, 'effect: probe') && (await bus.backlog(Encode)).jobs > 0) await sleep(100);
      journal.write(id, 'effect: probe');
      return [360, 720, 1080];
    },
    async encode(id, height) {
      if (scenario === 'a member fails' && height === 720) throw new Reject('damaged frame');
      journal.write(id, `effect: encode ${height}`);
      return `${height}.mp4`;
    },
    writePlaylist: async (id, files) => journal.write(id, `effect: playlist ${files.join(' ')}`),
    notifyOwner: async (id) => journal.write(id, 'effect: notify'),
  };
  return [media];
}

const upload = ({ service, id }) => service.upload(id);

export const pipeline = {
  Service: Videos,
  queues: [Split, Encode, Combine, Notify],
  // No backlog has the final job while a worker is sending it.
  hasFinalJob: async (bus, id) => (await bus.job(Combine, id).status()) !== undefined,
  mocks,
  scenarios: { 'all members complete': [upload], 'a member fails': [upload] },
};
