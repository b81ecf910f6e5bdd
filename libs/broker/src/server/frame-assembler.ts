export { checkedFrameSize } from './frame-size.js';
