import { useData, withBase } from 'vitepress';
import { defineComponent, h, onMounted, ref, watch } from 'vue';

/** @type {Promise<import('mermaid').Mermaid> | undefined} */
let loading;
let diagramCount = 0;

/** Mermaid is several megabytes, so only pages with a diagram load it. @returns {NonNullable<typeof loading>} */
function loadMermaid() {
  return (loading ??= new Promise((resolve, reject) => {
    const script = Object.assign(document.createElement('script'), { src: withBase('/mermaid.min.js') });
    script.addEventListener('load', () => resolve(globalThis.mermaid));
    script.addEventListener('error', () => reject(new Error(`could not load ${script.src}`)));
    document.head.append(script);
  }));
}

/** Shows the source of a diagram until it is drawn, or if it cannot be drawn. */
export const MermaidDiagram = defineComponent({
  props: { source: { type: String, required: true } },
  setup(props) {
    const { isDark } = useData();
    const svg = ref();
    const draw = async () => {
      const mermaid = await loadMermaid();
      mermaid.initialize({
        startOnLoad: false,
        suppressErrorRendering: true,
        theme: isDark.value ? 'dark' : 'neutral',
      });
      svg.value = (await mermaid.render(`diagram-${diagramCount++}`, props.source)).svg;
    };
    onMounted(draw);
    watch(isDark, draw);
    return () => (svg.value ? h('div', { class: 'diagram', innerHTML: svg.value }) : h('pre', props.source));
  },
});
