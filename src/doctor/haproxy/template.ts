const statementPattern =
  /(?:\{%|\{\{|%\{|<%)[-~+]? *(if|unless|with|for|range|else|elif|elsif|end)|\.each\b/g

/** Tracks the conditions and loops of a Jinja, ERB, Go or Terraform template. */
export class TemplateBranches {
  /** For each open block, the number of its branch, or 0 for a loop. */
  private readonly openBlocks: number[] = []
  private count = 0
  /** The variable that the last condition begins with. */
  variable = 'condition'

  get depth(): number {
    return this.openBlocks.length
  }

  /** Identifies the innermost condition around the current line, or 0 if there is none. */
  get current(): number {
    return this.openBlocks.findLast((branch) => branch > 0) ?? 0
  }

  /** Reads the statements of a line. Returns false if it has no condition or loop. */
  read(text: string): boolean {
    this.variable = /if +(?:not +)?[(.@]?([A-Za-z_][\w.-]*)/.exec(text)?.[1] ?? this.variable

    const keywords = [...text.matchAll(statementPattern)].map(([, keyword = 'for']) => keyword)
    for (const keyword of keywords) {
      // `end` closes a block. `else`, `elif` and `elsif` close one branch and open the next.
      if (keyword.startsWith('e')) this.openBlocks.pop()
      if (keyword !== 'end') {
        this.openBlocks.push(keyword === 'for' || keyword === 'range' ? 0 : ++this.count)
      }
    }

    return keywords.length > 0
  }
}

/** Replaces a complete Jinja condition or loop within a directive's line with a placeholder. */
export const replaceInlineStatements = (text: string): string =>
  /^\s*[a-z].*\{%[-+]? *end\w+ *[-+]?%\}/.test(text) && /\{%[-+]? *(if|for)\b/.test(text)
    ? text.replace(/\{%.*%\}/, ' {{ options }}')
    : text
