/** Renders Mermaid diagrams. Mermaid is 3 MB, so only a page with a diagram loads it. */
import url from '@mermaid-js/tiny/dist/mermaid.tiny.js?url'

let loading
let count = 0

function load() {
  loading ??= new Promise((onload, onerror) => {
    document.head.append(
      Object.assign(document.createElement('script'), { src: url, onload, onerror }),
    )
  })
  return loading
}

export async function renderDiagram(source, isDark) {
  await load()
  const { mermaid } = globalThis
  mermaid.initialize({ startOnLoad: false, theme: isDark ? 'dark' : 'neutral' })
  const { svg } = await mermaid.render(`diagram-${count++}`, source)
  return svg
}
