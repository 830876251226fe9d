interface PathNode {
  /** The number of commands in flight on this path and its descendants. */
  commands: number;
  /** The descendants, by the next part of their path. Null if a command has exactly this path. */
  children: Map<string, PathNode> | null;
}

const emptyNode = (): PathNode => ({ commands: 0, children: null });

/**
 * Tracks the commands that an import has in flight, so that commands on related records run in file
 * order.
 *
 * Each record has a path made of its namespace, kind and key. A child record's path extends its
 * parent's path. A command must wait while a command on the same path, an ancestor or a descendant
 * is in flight. For example, `EvictTenant acme` waits for earlier commands on the resources of
 * tenant acme. A command whose target record cannot be determined waits for all commands in its
 * namespace.
 */
export class StreamOrder {
  /** The tree of the paths that have commands in flight. */
  private readonly root = emptyNode();

  admits(path: readonly string[]): boolean {
    let node: PathNode | undefined = this.root;
    for (const part of path) {
      node = node.children?.get(part);
      if (node === undefined) return true;
      if (node.children === null) return false;
    }
    return false;
  }

  /** Adds a command whose path `admits` has just accepted. */
  begin(path: readonly string[]): void {
    let node = this.root;
    for (const part of path) {
      const children = (node.children ??= new Map<string, PathNode>());
      node = children.get(part) ?? emptyNode();
      if (node.commands === 0) children.set(part, node);
      node.commands += 1;
    }
  }

  end(path: readonly string[]): void {
    let node = this.root;
    for (const part of path) {
      const child = node.children?.get(part);
      if (child === undefined || child.commands === 1) {
        node.children?.delete(part);
        return;
      }
      child.commands -= 1;
      node = child;
    }
  }
}
