// `npm run soak` tests the client while its broker is killed. With `--bus` it tests the bus, and kills handlers too.
await import(process.argv.includes('--bus') ? './bus-soak.mjs' : './client-soak.mjs');
