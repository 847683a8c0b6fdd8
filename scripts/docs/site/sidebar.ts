/** Derives the site's sidebars from the manual's index pages, so that the list of pages is kept in one place. */
import { dirname, join } from 'node:path'
import { present } from '../../../src/base/assert.ts'
import { type Pages } from './files.ts'

interface Link {
  readonly text: string
  readonly link: string
}

interface Group {
  readonly text: string
  readonly collapsed?: boolean
  readonly items: readonly (Link | Group)[]
}

const index = 'docs/README.md'

/** Returns each sidebar by the URL prefix of its pages. A generated reference with many pages has its own. */
export function sidebars(pages: Pages): Readonly<Record<string, readonly Group[]>> {
  const references = [
    { text: 'CLI', link: '/reference/cli' },
    ...linksOf(tablesOf(pages, 'docs/reference/sdk.md')),
  ]
  const top = {
    text: 'Reference',
    items: [{ text: 'All pages', link: '/contents' }, ...references],
  }
  return {
    ...Object.fromEntries(
      references.map(({ link }) => [link, [top, ...tablesOf(pages, `docs${link}.md`)]]),
    ),
    '/': sectionsOf(pages),
  }
}

/** Returns a problem for each page that the index does not list exactly once, unless a generated reference lists it. */
export function indexProblems(pages: Pages): readonly string[] {
  const { '/': sections = [], ...references } = sidebars(pages)
  const pathsOf = (groups: readonly Group[]): readonly string[] =>
    linksOf(groups).map(({ link }) => `docs${link}.md`)
  const inIndex = pathsOf(sections)
  const listed = new Set([index, ...inIndex, ...pathsOf(Object.values(references).flat())])
  const unlisted = [...pages.keys()].filter((page) => !listed.has(page))
  const repeated = inIndex.filter((page, at) => inIndex.indexOf(page) < at)
  return [
    ...unlisted.map((page) => `${page} is not in the index. Add it to ${index}`),
    ...repeated.map((page) => `${page} is in the index more than once. Keep one link in ${index}`),
  ]
}

/** Returns the sections of the index. A list item that starts with a bold label is a subgroup. */
function sectionsOf(pages: Pages): readonly Group[] {
  const [, ...sections] = present(pages.get(index), index).split(/^## /m)
  return sections.map((section, at) => {
    const [text = '', ...listItems] = section.split(/^- /m)
    const items = listItems.flatMap((item): Group['items'] => {
      const label = /^\*\*(.+?):\*\*/.exec(item)?.[1]
      const links = findLinks(index, item, /\[([^\]]+)\]\(([^)#]+)\.md[^)]*\)/g)
      return label === undefined ? links : [{ text: label, collapsed: true, items: links }]
    })
    return { text: text.trim(), collapsed: at > 0, items }
  })
}

/** Returns a group for each section of a generated page whose table has links in its first column. */
function tablesOf(pages: Pages, page: string): readonly Group[] {
  const sections = present(pages.get(page), page).split(/^##? /m)
  return sections.flatMap((section) => {
    const items = findLinks(page, section, /^\| (?:<a .*?<\/a>)?\[`?(.+?)`?\]\(([^)#]+)\.md\)/gm)
    return items.length === 0 ? [] : { text: section.slice(0, section.indexOf('\n')), items }
  })
}

/** The groups of `pattern` are a link's text, and its target without `.md`. */
function findLinks(page: string, markdown: string, pattern: RegExp): readonly Link[] {
  return Array.from(markdown.matchAll(pattern), ([, text = '', target = '']) => ({
    text,
    link: join(dirname(page), target).slice('docs'.length),
  }))
}

function linksOf(items: Group['items']): readonly Link[] {
  return items.flatMap((item) => ('link' in item ? item : linksOf(item.items)))
}
