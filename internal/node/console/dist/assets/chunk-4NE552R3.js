import{ga as n}from"./chunk-BOXOOE3J.js";function m(r,t,o=`${t}s`){return`${n(r)} ${r===1?t:o}`}export{m as a};
