/**
 * Extracts the code examples from documentation pages, and writes them to files that run against the package's source.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { present } from '../src/base/assert.ts'

const { entries } = (await import(
  new URL('../scripts/entry/entries.js', import.meta.url).href
)) as {
  entries: readonly { name: string; source: string }[]
}

const root = new URL('..', import.meta.url).pathname

/** Returns the TypeScript blocks of a page, in order. */
export function snippetsOf(page: string): readonly string[] {
  return blocksOf(page, 'ts')
}

/** Returns the code blocks of a page that are in one language, in order. */
export function blocksOf(page: string, language: string): readonly string[] {
  const text = readFileSync(join(root, page), 'utf8')
  return [...text.matchAll(/^```(\w+)\n([\s\S]*?)^```$/gm)].flatMap(([, name, code = '']) =>
    name === language ? code : [],
  )
}

/** Returns the lines of the page's first shell block that contains the given text. */
export function shellLinesOf(page: string, containing: string): readonly string[] {
  const blocks = readFileSync(join(root, page), 'utf8').matchAll(/^```sh\n([\s\S]*?)\n```$/gm)
  const found = [...blocks].map(([, text = '']) => text).find((text) => text.includes(containing))
  return present(found, `a block of ${page} with ${containing}`).split('\n')
}

/**
 * Writes each program to a temporary file, calls `run` with the paths, and then removes the files. A first line such as
 * `// topics.ts` names the file, so that the others can import it.
 */
export async function asFiles<T>(
  programs: readonly string[],
  run: (paths: readonly string[]) => Promise<T>,
): Promise<T> {
  const directory = mkdtempSync(join(root, 'dist/snippet-'))
  const paths = programs.map((program, index) => {
    const path = join(
      directory,
      /^\/\/ ([\w.-]+\.ts)\n/.exec(program)?.[1] ?? `program-${index}.ts`,
    )
    writeFileSync(path, withSources(program))
    return path
  })
  try {
    return await run(paths)
  } finally {
    rmSync(directory, { recursive: true })
  }
}

/** Imports the block of a page whose first line names this file. */
export async function importSnippet<T>(page: string, file: string): Promise<T> {
  return asFiles(snippetsOf(page), async (paths) => {
    const path = paths.find((one) => one.endsWith(`/${file}`))
    return import(present(path, `the block ${file} of ${page}`)) as Promise<T>
  })
}

function withSources(program: string): string {
  return program.replaceAll(/from 'sluice(\/\w+)?'/g, (_, path = '') => {
    const entry = entries.find(({ name }) => name === `.${String(path)}`)
    return `from '../../src/${present(entry, `the entry point sluice${String(path)}`).source}.ts'`
  })
}
