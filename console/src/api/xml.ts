import { parseXml, XmlElement } from '@rgrove/parse-xml';

/** An element of a response in AWS's Query protocol. A missing element reads as empty. */
export class Xml {
  constructor(private readonly element?: XmlElement) {}

  /** The content security policy forbids DOMParser, because it can create script elements. */
  static parse(text: string): Xml {
    return new Xml(parseXml(text).root ?? undefined);
  }

  child(name: string): Xml {
    return new Xml(this.children().find((child) => child.name === name));
  }

  /** Returns the text of a child, or of this element. */
  text(name?: string): string {
    return name === undefined ? (this.element?.text ?? '') : this.child(name).text();
  }

  /** Returns the members of a child that is a list. */
  list(name: string): Xml[] {
    const members = this.child(name).children();
    return members.map((member) => new Xml(member));
  }

  private children(): XmlElement[] {
    return this.element?.children.filter((child) => child instanceof XmlElement) ?? [];
  }
}
