import{Nd as n}from"./chunk-VRBKFBXX.js";function m(r,t,o=`${t}s`){return`${n(r)} ${r===1?t:o}`}export{m as a};
