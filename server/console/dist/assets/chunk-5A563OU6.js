import{ja as n}from"./chunk-HPA7TAQK.js";function m(r,t,o=`${t}s`){return`${n(r)} ${r===1?t:o}`}export{m as a};
