/** The network address of one of a node's listeners. */
import { count, shape, text, type Value } from './shape.ts'

export const endpoint = shape({
  /** Listener name from the `listeners` setting, such as `CLIENT` or `CONTROLLER`. */
  listener: text,
  /** Host name or IP address. IPv6 addresses have no brackets. */
  host: text,
  port: count,
})
export type Endpoint = Value<typeof endpoint>
