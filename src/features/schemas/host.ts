/** The port of schemas on the real host. */
import { type HostPorts } from '../../ports/ports.ts'
import { threadSchemaChecker } from './host/schema-thread.ts'

/** A chunk of the bundle is at the same depth in `dist` as this file is in `src`, so the relative path works for both. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const program = new URL(`../schemas/host/checker-program.${extension}`, import.meta.url)

export const schemas: HostPorts = () => ({ schemaChecker: threadSchemaChecker(program) })
