/** Encodes the samples of `codecs.ts` with a release, and stores them in `data/codes.json`. */
import { readFileSync, writeFileSync } from 'node:fs'
import { type Build, importFrom } from '../rolling/releases.ts'
import { codecs } from './codecs.ts'

const path = new URL('data/codes.json', import.meta.url)

/** Returns one line for each sample, by codec: the commit, then the value and any key in Base64. */
export function readCodes(): Record<string, string[]> {
  return JSON.parse(readFileSync(path, 'utf8')) as Record<string, string[]>
}

/** Only appends, so that the bytes of earlier releases stay. */
export async function writeCodes(build: Build): Promise<void> {
  const codes = readCodes()
  for (const [name, { file, samples, encode }] of Object.entries(codecs)) {
    const lines = (codes[name] ??= [])
    for (const sample of samples.slice(lines.length)) {
      const encoded = encode(await importFrom<never>(build, `src/${file}`), sample as never)
      const parts = encoded instanceof Uint8Array ? [encoded] : [encoded.value, encoded.key]
      lines.push(
        [build.name, ...parts.map((part) => Buffer.from(part ?? []).toString('base64'))].join(' '),
      )
    }
  }
  writeFileSync(path, `${JSON.stringify(codes, undefined, 2)}\n`)
}
