/**
 * Maps the manual to the source files of the site. The Markdown in `docs` is written for a repository browser, so it also
 * links to files outside `docs`. Each of those becomes a page too, and the site needs no repository host.
 */
import { globSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, extname, join, normalize, relative } from 'node:path'
import { replaceLinks } from '../links.ts'
import { type Page } from '../page.ts'

/** The text of each page, by its path from the root of the project. */
export type Pages = ReadonlyMap<string, string>

const languages: Readonly<Record<string, string>> = {
  '.json': 'json',
  '.properties': 'properties',
  '.proto': 'proto',
  '.service': 'ini',
  '.ts': 'ts',
  '.yaml': 'yaml',
}

/** Returns the pages in `docs`. A page of `generated` is added, or replaces the file with its path. */
export function manualPages(root: string, generated: readonly Page[] = []): Pages {
  const stored = globSync('docs/**/*.md', { cwd: root })
    .toSorted()
    .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }))
  return new Map([...stored, ...generated].map(({ path, text }) => [path, text]))
}

/** Returns the content of each source file of the site, by its path in the site. */
export function siteFiles(root: string, pages: Pages): ReadonlyMap<string, string | Buffer> {
  const files = new Map<string, string | Buffer>()
  // A set's iterator also visits the entries that are added during the loop.
  const sources = new Set([
    ...pages.keys(),
    ...globSync(['docs/images/*', 'CHANGELOG.md'], { cwd: root }),
  ])
  for (const source of sources) {
    const path = sitePathOf(source)
    if (!path.endsWith('.md')) {
      files.set(path, readFileSync(join(root, source)))
      continue
    }
    const isDirectory = !pages.has(source) && statSync(join(root, source)).isDirectory()
    const page = replaceLinks(pages.get(source) ?? markdownOf(root, source), (link) => {
      const [file = '', anchor] = link.split('#')
      if (file === '') return link
      const target = normalize(join(isDirectory ? source : dirname(source), decodeURI(file)))
      sources.add(target)
      const href = `./${relative(dirname(path), sitePathOf(target))}`
      return anchor === undefined ? href : `${href}#${anchor}`
    })
    files.set(path, source.startsWith('docs/reference/sdk-') ? withFewerHeadings(page) : page)
  }
  files.set('index.md', readFileSync(join(root, 'docs/.vitepress/home.md')))
  files.set('public/logo.svg', readFileSync(join(root, 'docs/.vitepress/logo.svg')))
  return files
}

function sitePathOf(source: string): string {
  if (source === 'docs/README.md') return 'contents.md'
  if (source.startsWith('docs/')) return source.slice('docs/'.length)
  if (source === 'CHANGELOG.md') return 'changelog.md'
  // A static host may take a dot in the last segment of a URL for a file type.
  return `files/${source.replace(/\.md$|\/$/, '').replaceAll('.', '-')}.md`
}

function markdownOf(root: string, source: string): string {
  const path = join(root, source)
  const frontMatter = `---\nsearch: false\naside: false\n---\n\n# \`${source}\`\n\n`
  if (statSync(path).isDirectory()) {
    const names = globSync('**/*.*', { cwd: path }).toSorted()
    return frontMatter + names.map((name) => `- [\`${name}\`](${name})\n`).join('')
  }
  const text = readFileSync(path, 'utf8')
  if (source.endsWith('.md')) return text
  const language = languages[extname(source)] ?? 'text'
  return `${frontMatter}The package has this file at the same path. Save a copy as \`${basename(source)}\`.\n\n\`\`\`\`${language}\n${text}\`\`\`\`\n`
}

/** Each heading is a search result. The headings that TypeDoc repeats in every method would crowd out the methods. */
function withFewerHeadings(text: string): string {
  return text.replaceAll(
    /^#{2,} (Parameters|Type Parameters|Returns|Example|(?:Call|Get) Signature)$/gm,
    '**$1**',
  )
}
