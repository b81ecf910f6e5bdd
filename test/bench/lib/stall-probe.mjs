// Preloaded into a server. It responds to each message with the longest stall of the event loop since the previous one.
let lastMs = performance.now();
let longestMs = 0;

function tick() {
  const nowMs = performance.now();
  longestMs = Math.max(longestMs, nowMs - lastMs);
  lastMs = nowMs;
}

setInterval(tick, 5).unref();
process.on('message', () => {
  tick();
  process.send(longestMs);
  longestMs = 0;
});
process.channel?.unref();
