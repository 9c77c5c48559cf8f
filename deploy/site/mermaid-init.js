// Draws the diagrams. Their background stays light in every theme: see site.css.
mermaid.initialize({ startOnLoad: true });
