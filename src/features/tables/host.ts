/** The port of Iceberg tables on the real host. */
import { type HostPorts } from '../../ports/ports.ts'
import { threadTableEncoder } from './host/thread-encoder.ts'

/** A chunk of the bundle is at the same depth in `dist` as this file is in `src`, so the relative path works for both. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const program = new URL(`../tables/host/encoder-program.${extension}`, import.meta.url)

export const tables: HostPorts = () => ({ tableEncoder: threadTableEncoder(program) })
