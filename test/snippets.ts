/** The programs in our pages, as files that run where the package lies as source. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { present } from '../src/base/assert.ts'

const root = new URL('..', import.meta.url).pathname

/** The TypeScript blocks of a page, in order. */
export function snippetsOf(page: string): readonly string[] {
  const text = readFileSync(join(root, page), 'utf8')
  return [...text.matchAll(/^```ts\n([\s\S]*?)^```$/gm)].map(([, code = '']) => code)
}

/** The lines of the first shell block of a page that has this text. */
export function shellLinesOf(page: string, having: string): readonly string[] {
  const blocks = readFileSync(join(root, page), 'utf8').matchAll(/^```sh\n([\s\S]*?)\n```$/gm)
  const found = [...blocks].map(([, text = '']) => text).find((text) => text.includes(having))
  return present(found, `a block of ${page} with ${having}`).split('\n')
}

/** Writes each program to a file, and removes the files when `run` is done with them. */
export async function asFiles<T>(
  programs: readonly string[],
  run: (paths: readonly string[]) => Promise<T>,
): Promise<T> {
  const folder = mkdtempSync(join(root, 'dist/snippet-'))
  const paths = programs.map((program, index) => {
    const path = join(folder, `program-${index}.ts`)
    writeFileSync(path, withSources(program))
    return path
  })
  try {
    return await run(paths)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

function withSources(program: string): string {
  return program.replaceAll(/from 'sluice(?:\/(\w+))?'/g, (_, entry = 'sdk') => {
    return `from '../../src/app/${String(entry)}/index.ts'`
  })
}
