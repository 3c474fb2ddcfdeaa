/** Removes the brackets in which a URL has an IPv6 address. */
export const stripBrackets = (host: string): string => host.replace(/^\[|\]$/g, '')

/**
 * Whether a host, without brackets, is localhost or ::1, or begins with `127.`. The rest is not
 * examined, so the name 127.0.0.1.example.org counts too.
 */
export const looksLikeLoopback = (host: string): boolean => /^(127\.|localhost$|::1$)/.test(host)
