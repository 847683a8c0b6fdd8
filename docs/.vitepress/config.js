/** The VitePress configuration. `scripts/docs-site.ts` stages the pages and the sidebar in `.cache` before each build. */
import { readFileSync } from 'node:fs'
import { defineConfig } from 'vitepress'

const read = (path) => JSON.parse(readFileSync(new URL(path, import.meta.url), 'utf8'))
const { base, sidebar } = read('.cache/site.json')
const { version, description } = read('../../package.json')

/** GitHub's rule, so that a link to a heading works both in the repository and on the site. */
const slugify = (heading) =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-')

function configureMarkdown({ renderer: { rules }, utils }) {
  // VitePress compiles each page as a Vue template, in which {{ would start an expression.
  for (const type of ['text', 'code_inline']) {
    const render = rules[type]
    rules[type] = (...args) => render(...args).replaceAll('{{', '&#123;&#123;')
  }
  // Vue rejects an unclosed element, so a placeholder such as <name> stays text.
  rules.html_inline = (tokens, index) => {
    const { content } = tokens[index]
    return /^<(\/?a\b|br\b|!--)/.test(content) ? content : utils.escapeHtml(content)
  }
  const { fence } = rules
  rules.fence = (tokens, index, ...rest) =>
    tokens[index].info === 'mermaid'
      ? `<Diagram source="${utils.escapeHtml(encodeURIComponent(tokens[index].content))}" />`
      : fence(tokens, index, ...rest)
}

export default defineConfig({
  title: 'Sluice',
  description,
  base,
  srcDir: '.vitepress/.cache/pages',
  outDir: '.site',
  cacheDir: '.vitepress/.cache/vite',
  metaChunk: true,
  head: [['link', { rel: 'icon', href: `${base}logo.svg` }]],
  markdown: { anchor: { slugify }, attrs: { disable: true }, config: configureMarkdown },
  // The search index and the diagram renderer are large, and are loaded only on demand.
  vite: { build: { chunkSizeWarningLimit: 4000 } },
  themeConfig: {
    logo: '/logo.svg',
    sidebar,
    outline: [2, 3],
    nav: [
      { text: 'Get started', link: '/start/getting-started' },
      { text: 'Manual', link: '/contents' },
      { text: 'SDK', link: '/reference/sdk' },
      { text: 'CLI', link: '/reference/cli' },
      { text: version, link: '/changelog' },
    ],
    footer: { message: 'Licensed under Apache-2.0.' },
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: {
          // These functions are serialized for the browser, so they cannot refer to anything outside themselves.
          options: {
            processTerm: (term) => {
              // People search with questions. Their filler words would match every page.
              const filler =
                /^(an?|and|are|can|do|does|for|how|i|in|is|it|my|of|on|the|to|what|with)$/i
              if (filler.test(term)) return null
              // Reduce a word to its stem, so that "failing jobs" finds "a job fails".
              return term
                .toLowerCase()
                .replace(/(?<=.{3})ie[sd]$/, 'y')
                .replace(/(?<=.{2}[^su])s$/, '')
                .replace(/(?<=.{4})(ing|ed|e)$/, '')
            },
          },
          searchOptions: {
            fuzzy: (term) => (term.length > 5 ? 0.15 : false),
            // A guide ranks above the generated references, and the changelog below both.
            boostDocument: (id) => {
              if (/\/(changelog|contents)\.html/.test(id)) return 0.2
              return /\/reference\/sdk-/.test(id) ? 0.4 : 1
            },
          },
        },
      },
    },
  },
})
