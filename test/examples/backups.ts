// The example of docs/backups.md.
import { folder } from 'trunkline/claims';
import { Backups, embedded } from 'trunkline/embedded';

export async function backUp() {
  const engine = embedded({ dataDir: './.trunkline' });
  const backups = new Backups(folder('/mnt/backups/shop')); // or s3({ ... })
  // Once the application has started, for example from a schedule:
  await backups.create(engine);
  await backups.verify();
  await backups.prune({ keep: 24 });
}
