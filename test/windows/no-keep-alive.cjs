// Wine 8 lacks the socket option TCP_KEEPALIVE. `fetch` sets it before it connects, so every request would fail.
const { Socket } = require('node:net');

Socket.prototype.setKeepAlive = function setKeepAlive() {
  return this;
};
