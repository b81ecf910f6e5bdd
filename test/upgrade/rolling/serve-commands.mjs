/** For use inside a service: runs the commands that its `Deployment` sends, and exits when that disconnects. */
export function serveCommands(commands) {
  process.on('disconnect', () => process.exit());
  process.on('message', async ({ id, command, args }) => {
    try {
      process.send({ id, result: await commands[command](...args) });
    } catch (error) {
      process.send({ id, error: `${command}: ${error.stack}` });
    }
  });
}
