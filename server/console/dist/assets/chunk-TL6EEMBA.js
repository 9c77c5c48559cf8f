import{gb as n}from"./chunk-LT3JMAAX.js";function m(r,t,o=`${t}s`){return`${n(r)} ${r===1?t:o}`}export{m as a};
