/** Finds the address of a broker's HTTP port. It is not in the metadata, so it comes from the broker's configuration. */
import { addressText } from '../../client/core/address.ts'

export const defaultHttpPort = 7080

/** Returns `host:port`, or undefined if the port is disabled or unknown. `listener` is the value of `http.listener`. */
export function httpAddressOf(
  listener: string,
  advertisedHost: string | undefined,
): string | undefined {
  const [, bound = '', port] = /^\[?(.*?)\]?:([1-9]\d*)$/.exec(listener) ?? []
  const host = ['', '0.0.0.0', '::'].includes(bound) ? advertisedHost : bound
  return host === undefined || port === undefined
    ? undefined
    : addressText({ host, port: Number(port) })
}
