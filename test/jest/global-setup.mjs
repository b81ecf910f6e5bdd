// Specs import the sources, which need no build except for the embedded Lua.
import { embedLua } from '../../scripts/embed-lua.mjs';

export default function setUp() {
  embedLua();
}
